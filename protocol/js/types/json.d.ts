/**
 * Like JSON.parse, but an integer whose digits a number would change becomes a string. A BigInt would make JSON.stringify throw.
 * @param {string} text @returns {any}
 */
export declare function parseExactly(text: string): any;
