/**
 * Returns a stable function that renders the component, immediately by calling notify, or else later. It never throws.
 * @returns {(notify: () => void) => void} notify tells useSyncExternalStore of a change
 */
export declare function useRenderRequest(): (notify: () => void) => void;
