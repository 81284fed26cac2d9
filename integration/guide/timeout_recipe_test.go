//go:build ci

package guide

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// timeoutRaces plays games in which players move around the moment of the timeout. Some crash between the two publishes of
// a move, and the worker crashes before and after it ends a game.
const timeoutRaces = `
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

const publish = client.publish.bind(client), end = client.end.bind(client), crashed = new Set();
client.publish = async (topic, data, options) => {
  if (data.crashes) throw new Error("the player crashed");
  return publish(topic, data, options);
};
client.end = async (topic, data, options) => {
  if (crashed.has(topic)) return end(topic, data, options);
  crashed.add(topic);
  if (crashed.size % 2) await end(topic, data, options);
  throw new Error("the worker crashed");
};

async function moves(game, lastOffset, players) {
  const results = await Promise.allSettled(players.map((data) => move(game, lastOffset, data, 300)));
  return players.filter((_, i) => results[i].status === "fulfilled");
}

async function play(game) {
  const accepted = await moves(game, 0, [{ player: "ann" }, { player: "bob" }]);
  assert.equal(accepted.length, 1);
  await sleep(40 * game);
  const rivals = game % 3 ? [{ player: "cy" }, { player: "di" }] : [];
  accepted.push(...await moves(game, 1, [{ crashes: true }, ...rivals]));
  assert.ok(accepted.length <= 2);
  const stored = [];
  for await (const event of client.subscribe("games." + game, { after: "earliest" })) stored.push(event.data);
  assert.deepEqual(stored, [...accepted, accepted.at(-1)], "the last accepted move wins, once");
  for (const offset of [accepted.length, stored.length]) {
    assert.deepEqual(await moves(game, offset, [{ crashes: true }, { player: "late" }, { player: "later" }]), []);
  }
}

await Promise.all(Array.from({ length: 20 }, (_, game) => play(game)));
await worker.close();
`

func TestTheTimeoutRecipeSettlesRacesAndCrashes(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	tool.Find(t, "node")
	p := newGuidePage(t, "../../cmd/pushd/docs/scheduled.md", filepath.Join(guideRoot(t), "scheduled"))
	p.offset = guideCluster(t)
	_, recipe, _ := strings.Cut(p.text, "<!-- file: turns.mjs -->\n```js\n")
	recipe, _, found := strings.Cut(recipe, "// Two players move at once")
	if !found {
		t.Fatal("scheduled.md has no timeout recipe")
	}
	harness.WriteFile(t, filepath.Join(p.dir, "races.mjs"), p.local(recipe)+timeoutRaces)
	p.shell("the timeout recipe", "pushctl consumers add clocks 'clocks.*'\nnode races.mjs", false)
}
