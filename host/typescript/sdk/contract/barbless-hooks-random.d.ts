/** @module Interface barbless:hooks/random@0.2.2 **/
/**
 * The next 64 bits.
 */
export function nextU64(): bigint;
/**
 * The next `len` bytes; at most 4096 per call.
 */
export function bytes(len: number): Uint8Array;
