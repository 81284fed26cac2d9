/** Replaces what UTF-8 cannot encode, as TextEncoder does. @param {string} text */
export declare function wellFormed(text: string): string;
/** @param {string} text @returns {Uint8Array} */
export declare function utf8(text: string): Uint8Array;
/** @param {any} data a string, an ArrayBuffer or a view of one @returns {string} */
export declare function toBase64(data: any, forURL?: boolean): string;
/** @param {string} text as a node encodes it @returns {Uint8Array} */
export declare function fromBase64(text: string): Uint8Array;
