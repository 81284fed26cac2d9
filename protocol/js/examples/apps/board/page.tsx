import { Client } from "@pushd/client";
import { useConnectionState, useEvents, useLiveState, usePresence } from "@pushd/client/react";
import { type PointerEvent, StrictMode, startTransition, useOptimistic, useRef, useState } from "react";
import { createRoot } from "react-dom/client";

type Card = { id: string; title: string; column: number; version: number; editor: string; pending?: boolean };
type Cards = Record<string, Card>;
type Point = { x: number; y: number };

const columns = ["To do", "Doing", "Done"];
const pointerMs = 30;

/** Calls the backend. Each tab has its own session, so one browser can be several users. */
async function call<T>(path: string, body = {}, signal?: AbortSignal): Promise<T> {
  const response = await fetch(path, { method: "POST", headers: { "X-Session": sessionStorage.session ?? "" }, body: JSON.stringify(body), signal });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

const users = await call<string[]>("/users");
const client = new Client({ url: await call<string[]>("/nodes"), getToken: () => call<string>("/token") });

/** A card can arrive twice or late: from the load, an event or a response. The higher version wins. */
const merge = (cards: Cards, card: Card): Cards => (card.version > (cards[card.id]?.version ?? 0) ? { ...cards, [card.id]: card } : cards);

const byTitle = (a: Card, b: Card) => a.title.localeCompare(b.title, "en", { numeric: true });

function Board({ user }: { user: string }) {
  const { state, error, update } = useLiveState<Cards, Card>(client, "board.cards", {
    load: ({ signal }) => call("/cards", {}, signal),
    reduce: (cards, event) => merge(cards, event.data),
  });
  const [cards, preview] = useOptimistic(state ?? {}, (cards, card: Card) => ({ ...cards, [card.id]: { ...card, pending: true } }));
  const [failure, setFailure] = useState("");
  const moved = useRef(0);

  const save = (card: Card) => startTransition(async () => {
    preview(card); // React removes it when this action ends
    try {
      const saved = await call<Card>("/save", card);
      update((cards) => merge(cards, saved));
      setFailure("");
    } catch (error) {
      setFailure(`Could not save "${card.title}": ${(error as Error).message}`);
    }
  });

  function point({ clientX, clientY, currentTarget, timeStamp }: PointerEvent) {
    if (timeStamp - moved.current < pointerMs) return;
    moved.current = timeStamp;
    const { left, top, width, height } = currentTarget.getBoundingClientRect();
    client.publish("board.room", { x: (clientX - left) / width, y: (clientY - top) / height }, { ack: "none" }).catch(() => {}); // the next one replaces it
  }

  if (!state) return <p className="card">{error ? `Could not load the board: ${error.message}` : "Loading"}</p>;
  return (
    <>
      <p id="notice" role="alert">{failure || null}</p>
      <form className="card row" action={(form) => save({ id: crypto.randomUUID(), title: String(form.get("title")), column: 0, version: 0, editor: user })}>
        <input id="title" name="title" className="grow" aria-label="Title" placeholder="New card" maxLength={100} required />
        <button className="primary">Add</button>
      </form>
      <div id="board" onPointerMove={point}>
        {columns.map((name, column) => (
          <section key={name} className="card">
            <h2>{name}</h2>
            <ul>
              {Object.values(cards).filter((card) => card.column === column).sort(byTitle).map((card) => (
                <li key={card.id} className="row" aria-busy={card.pending}>
                  <span className="grow">{card.title}</span>
                  <small>{card.editor}</small>
                  <button onClick={() => save({ ...card, column: (column + 1) % columns.length, editor: user })}>{["Start", "Finish", "Reopen"][column]}</button>
                </li>
              ))}
            </ul>
          </section>
        ))}
        <Pointers user={user} />
      </div>
    </>
  );
}

function Pointers({ user }: { user: string }) {
  const [points, setPoints] = useState<Record<string, Point | null>>({});
  useEvents<Point | null>(client, "board.room", {
    onEvent: ({ sender = "", data }) => setPoints((points) => ({ ...points, [sender]: data })),
    onGap: () => {}, // the next position replaces the missing ones
  });
  const { members } = usePresence(client, "board.room", { watch: true });
  return members.map(({ id, info }) => id !== user && points[id] && (
    <span key={id} className="pointer" style={{ left: `${100 * points[id].x}%`, top: `${100 * points[id].y}%` }}>{info.name}</span>
  ));
}

function Members() {
  const { members } = usePresence(client, "board.room");
  return <ul id="members" className="row"><li><small>Here now</small></li>{members.map(({ id, info }) => <li key={id} className="badge good">{info.name}</li>)}</ul>;
}

function App() {
  const [{ user, session }, setAccount] = useState<{ user?: string; session?: string }>({ user: sessionStorage.user, session: sessionStorage.session });
  const connection = useConnectionState(client);

  async function signIn(name: string) {
    const account = { user: name, session: await call<string>("/login", { user: name }) };
    client.close(); // discards the previous user's token
    Object.assign(sessionStorage, account);
    setAccount(account);
  }

  return (
    <>
      <header>
        <h1>Project board</h1>
        {connection === "reconnecting" && <span className="badge bad" role="status">Reconnecting</span>}
        <nav className="row">
          <small>Demo login</small>
          {users.map((name) => <button key={name} aria-current={name === user} onClick={() => signIn(name)}>{name}</button>)}
        </nav>
      </header>
      {user ? <main key={session}><Members /><Board user={user} /></main> : <p className="card">There are no passwords. Choose an account for this tab.</p>}
    </>
  );
}

createRoot(document.getElementById("app")!).render(<StrictMode><App /></StrictMode>);
