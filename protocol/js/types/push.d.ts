import type { Client } from "./pushd.js";
export type Registration = typeof globalThis extends {
    ServiceWorkerRegistration: {
        prototype: infer R;
    };
} ? R : never;
export type Device = {
    topic: string;
    id: string;
    service: string;
    sub?: string;
    created: string;
};
/**
 * Registers this browser for exactly these topics, on which the token needs sub and push. It asks for the notification permission if
 * necessary, which browsers allow only during a click. Afterward, call it on every page load: it keeps the browser's subscription,
 * unless the topics or the cluster's key have changed. If one topic fails, the others stay registered.
 *
 * It rejects with a PushdError: the server's, or push_unsupported, push_denied, push_failed (the browser cannot reach its push
 * service; temporary) or push_superseded (disablePush, or enablePush with other topics, was called meanwhile in any tab).
 * @param {Client} client @param {string|string[]} topics @param {Registration} registration @returns {Promise<Device[]>}
 */
export declare function enablePush(client: Client, topics: string | string[], registration: Registration): Promise<Device[]>;
/**
 * Ends this browser's push subscription; call it at logout. It also removes the devices, but succeeds without that when pushd is
 * unreachable or the token has expired: pushd removes a device once its push service reports that the subscription has ended.
 * @param {Client} client @param {Registration} registration @returns {Promise<void>}
 */
export declare function disablePush(client: Client, registration: Registration): Promise<void>;
