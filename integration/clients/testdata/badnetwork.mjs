// Plays the clients of badnetwork.json, in a page or in Node, and reports what they get.
export async function play(Client, control) {
  const cases = await (await fetch(control + "/cases")).json();
  let told = Promise.resolve();
  for (const { name, url, topic, via, client } of cases) {
    const report = (what) => {
      const body = JSON.stringify({ case: name, ...what });
      told = told.then(() => fetch(control + "/report", { method: "POST", body }));
    };
    const sub = new Client({ url, ...client }).subscribe(topic, {
      via: via === "auto" ? undefined : via, pollMs: 200,
      onState: (state) => report({ state, via: sub.via }),
      onEvent: (event) => report({ event: event.data }),
      onGap: (gap) => report({ event: "gap " + JSON.stringify(gap) }),
      onError: (err) => report({ error: err.message }),
    });
  }
}
