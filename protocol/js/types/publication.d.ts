import type { Client, PublishOptions, ScheduleOptions } from "./pushd.js";
export type CheckedOptions = Omit<PublishOptions, "headers"> & ScheduleOptions & {
    headers?: [string, string][];
};
/** A snapshot of the arguments of publish or end, which the application may reuse while the event is queued. */
export declare class Publication {
    topic: string;
    route: "end" | "events";
    ack: "none" | "quorum" | undefined;
    ifMatch: number | undefined;
    schedule: object | undefined;
    tries: number;
    signal: AbortSignal | undefined;
    /** @type {any} text, bytes, or a promise of a Blob's bytes */
    body: any;
    fields: {
        id: string;
        type: string | undefined;
        content_type: string | undefined;
        headers: any;
    };
    json: boolean;
    /** Whether a batch stores exactly what a request of its own would. */
    batchable: boolean;
    /** @type {string | undefined} of the command */
    text: string | undefined;
    /** @param {string} topic @param {any} data @param {CheckedOptions} options @param {"events"|"end"} route */
    constructor(topic: string, data: any, options: CheckedOptions, route: "events" | "end");
    /** The path and options of a request of its own. @param {Client} client @returns {Promise<[string, RequestInit]>} */
    request(client: Client): Promise<[string, RequestInit]>;
    /** The event as an item of a batch. @param {object} [fields] */
    item(fields?: object): string;
    /** The event as the argument of a WebSocket's publish command. */
    command(): string;
}
/** The path and options of a batch request. @param {string[]} items @param {string} [ack] @returns {[string, RequestInit]} */
export declare function batchRequest(items: string[], ack?: string): [string, RequestInit];
/** One event of a batch as JSON. @param {any} event @returns {Promise<string>} */
export declare function batchItem({ topic, data, data_base64, id, type, contentType, headers, ack, ifMatch, delay, publishAt, scheduleKey, ...unknown }: any): Promise<string>;
