// A Vue component that keeps its client in data(), which makes it reactive.
import { Client } from "@pushd/client";
import { createApp, h } from "vue";

export const app = createApp({
  data: () => ({ client: new Client({ getToken: () => "" }), subscriptions: {}, received: [] }),
  methods: {
    /** Subscribes, and publishes once the subscription is open. @param {string} topic */
    async join(topic) {
      await new Promise((resolve) => {
        this.subscriptions[topic] = this.client.subscribe(topic, {
          onState: (state) => state === "open" && resolve(),
          onEvent: () => this.received.push(`${topic} by ${this.subscriptions[topic].via}`),
        });
      });
      await this.client.publish(topic, 1);
    },

    /** @param {string} topic */
    async refreshAndPublish(topic) {
      await this.client.refreshToken();
      await this.client.publish(topic, 2);
    },

    async leave() { this.client.close(); },
  },
  render() { return h("p", `${this.client.connectionState} with [${this.received.join(", ")}]`); },
}).mount(globalThis.document.body);
