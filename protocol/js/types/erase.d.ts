import type { Client } from "./pushd.js";
export type Erasable = {
    topic: string;
    epoch?: number;
    offset?: number;
};
/** @param {Client} client @param {ArrayLike<unknown>} args of Client.erase @returns {Promise<void>} */
export declare function eraseEvents(client: Client, args: ArrayLike<unknown>): Promise<void>;
