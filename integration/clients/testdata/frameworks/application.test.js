// Tests that an application might have, with fake timers, act and a mock WebSocket. They must pass with every release.
// @vitest-environment happy-dom
import { Client } from "@pushd/client";
import { useEvents, useLiveState, usePresence } from "@pushd/client/react";
import { act, cleanup, render, renderHook, screen } from "@testing-library/react";
import { StrictMode, Suspense, createElement as h } from "react";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";

const range = (count) => Array.from({ length: count }, (_, i) => i);
let socket, client;

class MockSocket {
  readyState = 0;
  constructor() { socket = this; }
  close() {}
  send(text) {
    const { id, subscribe } = JSON.parse(text);
    if (subscribe) Promise.resolve().then(() => this.emit([{ id, subscribed: { cursor: "start" } }]));
  }
  emit(messages) { this.onmessage({ data: messages.map((message) => JSON.stringify(message)).join("\n") }); }
}

async function connect() {
  await act(async () => {});
  await act(async () => {
    socket.readyState = 1;
    socket.onopen();
  });
}

const emit = (payloads) => socket.emit(payloads.map((data) => ({ event: { topic: "a", id: String(data), cursor: `c${data}`, data } })));
const Count = () => h("p", {}, `${useEvents(client, "a", { limit: 1000 }).events.length} events`);
const useSum = () => useLiveState(client, "a", { load: () => 0, reduce: (sum, { data }) => sum + data });

describe.each(["with MessageChannel", "without MessageChannel, as in Jest and React Native"])("%s", (runtime) => {
  beforeEach(() => {
    vi.stubGlobal("IS_REACT_ACT_ENVIRONMENT", true);
    if (runtime.startsWith("without")) vi.stubGlobal("MessageChannel", undefined);
    vi.useFakeTimers();
    vi.spyOn(console, "error");
    client = new Client({ url: "http://127.0.0.1:7340", WebSocket: MockSocket });
  });

  afterEach(() => {
    cleanup();
    client.close();
    expect(console.error).not.toHaveBeenCalled();
    vi.useRealTimers();
    vi.restoreAllMocks();
    vi.unstubAllGlobals();
  });

  test("each single event is shown after its act", async () => {
    render(h(Count));
    await connect();
    for (const n of range(30)) {
      await act(async () => emit([n]));
      screen.getByText(`${n + 1} events`);
    }
  });

  test("each burst is shown after its act, in StrictMode", async () => {
    render(h(StrictMode, {}, h(Count)));
    await connect();
    for (const round of range(3)) {
      await act(async () => emit(range(200)));
      screen.getByText(`${200 * (round + 1)} events`);
    }
  });

  test("events from a fake timer are shown once it has advanced", async () => {
    render(h(Count));
    await connect();
    setInterval(() => emit(range(10)), 100);
    await act(() => vi.advanceTimersByTimeAsync(1000));
    screen.getByText("100 events");
  });

  test("a burst that arrives before the act is shown after it", async () => {
    render(h(Count));
    await connect();
    emit(range(100));
    await act(async () => {});
    screen.getByText("100 events");
  });

  test.each([1, 100])("without act, %i events are shown once the timers have advanced", async (count) => {
    render(h(Count));
    await connect();
    vi.stubGlobal("IS_REACT_ACT_ENVIRONMENT", false); // as in Vitest without globals
    for (const round of range(3)) {
      emit(range(count));
      await vi.advanceTimersByTimeAsync(0);
      screen.getByText(`${count * (round + 1)} events`);
    }
  });

  test("each update is shown after a synchronous act, also after a burst", async () => {
    const { result } = renderHook(useSum);
    await connect();
    await act(async () => emit(range(100)));
    expect(result.current.state).toBe(4950);
    for (const n of range(30)) {
      act(() => result.current.update(() => n));
      expect(result.current.state).toBe(n);
      await Promise.resolve();
    }
  });

  test("closing the client clears the state", async () => {
    const { result } = renderHook(useSum);
    await connect();
    await act(async () => emit(range(100)));
    act(() => client.close());
    expect(result.current).toMatchObject({ state: undefined, status: "closed" });
  });

  test("a burst of joins is counted", async () => {
    const { result } = renderHook(() => usePresence(client, "a"));
    await connect();
    await act(async () => socket.emit(range(100).map((n) => ({ presence: { topic: "a", count: n + 1, joined: [{ id: String(n) }] } }))));
    expect([result.current.count, result.current.members.length]).toEqual([100, 100]);
  });

  test.each(range(15))("without act, a single event is shown after a microtask, also after %i such tests", async () => {
    const subscribe = vi.spyOn(client, "subscribe").mockReturnValue({ close() {} });
    render(h(Count));
    vi.stubGlobal("IS_REACT_ACT_ENVIRONMENT", false);
    subscribe.mock.lastCall[1].onEvent({ data: 1 });
    await Promise.resolve();
    screen.getByText("1 events");
  });

  test("a component that suspends in a burst is not updated after the act", async () => {
    const subscribe = vi.spyOn(client, "subscribe").mockReturnValue({ close() {} }), loading = new Promise(() => {});
    function Suspending() {
      if (useEvents(client, "a").events.length === 5) throw loading;
      return null;
    }
    render(h(Suspense, { fallback: "loading" }, h(Suspending)));
    for (const data of range(5)) {
      await Promise.resolve();
      act(() => subscribe.mock.lastCall[1].onEvent({ data }));
    }
    screen.getByText("loading");
    await vi.advanceTimersByTimeAsync(0); // React would warn of an update here
  });

  test("the hooks start no timer", async () => {
    const subscribe = vi.spyOn(client, "subscribe").mockReturnValue({ close() {} });
    render(h(Count));
    for (const n of range(30)) {
      await act(async () => subscribe.mock.lastCall[1].onEvent({ data: n }));
      screen.getByText(`${n + 1} events`);
      expect(vi.getTimerCount()).toBe(0);
    }
  });
});
