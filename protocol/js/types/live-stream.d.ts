import type { Client, Transport } from "./pushd.js";
export type StreamSnapshot = {
    /**
     * of the last attempt; it is whole only if the status is "complete"
     */
    text: string;
    /**
     * the last three are final
     */
    status: "waiting" | "streaming" | "stalled" | "complete" | "stopped" | "failed";
    /**
     * why it has failed
     */
    error: any;
};
export type LiveStreamOptions = {
    /**
     * the status is "stalled" after so long without a chunk or a heartbeat, until the next one; 120000 by default
     */
    silenceMs?: number;
    via?: Transport;
    pollMs?: number;
};
/** Follows a stream from its last restart to its end. The client needs sub and hist on the topic, which need not exist yet. */
export declare class LiveStream {
    /** Replaced on every change. @type {StreamSnapshot} */
    snapshot: StreamSnapshot;
    /** @param {Client} client @param {string} topic @param {LiveStreamOptions & {onChange?: (snapshot: StreamSnapshot) => void}} [options] */
    constructor(client: Client, topic: string, options?: LiveStreamOptions & {
        onChange?: (snapshot: StreamSnapshot) => void;
    });
    /** Stops following the stream. The snapshot no longer changes. */
    close(): void;
}
