/** @module Interface barbless:hooks/clock@0.2.2 **/
/**
 * Milliseconds since 1970-01-01T00:00:00Z.
 */
export function nowUnixMs(): bigint;
