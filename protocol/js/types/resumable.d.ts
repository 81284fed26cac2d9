import type { Client } from "./pushd.js";
export type ResumableStreamOptions = {
    /**
     * it needs pub, sub, hist and end on the streams' topics
     */
    client: Client;
    /**
     * of the topics; "streams" by default
     */
    prefix?: string;
    /**
     * the name of prefix in resumable-stream
     */
    keyPrefix?: string;
    /**
     * keeps a serverless function alive while it writes
     */
    waitUntil?: ((writing: Promise<unknown>) => void) | null;
    /**
     * called in the writer's process when its stream is stopped; abort the model here
     */
    onStop?: (id: string) => unknown;
    /**
     * resuming an ended stream yields its chunks instead of null
     */
    replayEnded?: boolean;
    /**
     * for jobs that are retried: a writer replaces the text of a stream that has not ended, and leaves it open after a failure
     */
    restart?: boolean;
    /**
     * a reader fails after so long without a chunk or the writer's heartbeat; 120000 by default
     */
    silenceMs?: number;
};
export type ResumableStreamContext = {
    /**
     *   Resolves once any process can resume the stream, which is written whether or not the result is read. It fails with
     *   stream_exists if the id is taken, and returns null if the stream was stopped before it began. With restart, it returns
     *   null if the stream is complete or stopped, and the result fails with the writer's error: read it to wait for the outcome
     */
    createNewResumableStream: (id: string, makeStream: () => ReadableStream<string>, skipCharacters?: number) => Promise<ReadableStream<string> | null>;
    /**
     *   All chunks from the beginning or the last restart; undefined if the stream is unknown, null if it has ended
     */
    resumeExistingStream: (id: string, skipCharacters?: number) => Promise<ReadableStream<string> | null | undefined>;
    /**
     *   Creates the stream, or resumes it if it exists
     */
    resumableStream: (id: string, makeStream: () => ReadableStream<string>, skipCharacters?: number) => Promise<ReadableStream<string> | null>;
    hasExistingStream: (id: string) => Promise<null | true | "DONE">;
    /**
     * Ends the stream from any process. Its readers finish without an error
     */
    stop: (id: string) => Promise<void>;
};
/** @param {ResumableStreamOptions} options @returns {ResumableStreamContext} */
export declare function createResumableStreamContext(options: ResumableStreamOptions): ResumableStreamContext;
export type Attempt = {
    /**
     * the offset of the writer's restart; 0 for a plain writer
     */
    restart: number;
    /**
     * aborts with an error that the topic does not show
     */
    failed?: AbortSignal;
};
