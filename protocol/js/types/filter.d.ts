export declare const ERASED_TYPE = "pushd.erased";
/** The types of a subscription that receives every event, including the placeholders of erased ones. */
export declare const EVERY_TYPE: string[];
/** Selects events by type and headers. */
export declare class Filter {
    types: string[];
    /** @type {Map<string, string[]>} */
    headers: Map<string, string[]>;
    /** @param {{types?: string[], headers?: [string, string[]][]}} options as a signature returns them */
    constructor({ types, headers }: {
        types?: string[];
        headers?: [string, string[]][];
    });
    get empty(): boolean;
    /** Whether the types ask for erased events. A bare wildcard does not. */
    get namesPlaceholders(): boolean;
    /** The fields of a subscribe command. */
    fields(): {
        types?: undefined;
        headers?: undefined;
    } | {
        types: string[];
        headers: {
            [k: string]: string[];
        };
    };
    /** @param {URLSearchParams} q */
    addTo(q: URLSearchParams): URLSearchParams;
}
