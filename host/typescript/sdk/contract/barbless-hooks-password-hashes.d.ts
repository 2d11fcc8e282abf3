/** @module Interface barbless:hooks/password-hashes@0.2.2 **/
/**
 * Returns `existing` if it is a hash of `password`, and otherwise a new hash with a cost of 10.
 *
 * @throws {HookError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function ensure(existing: string | undefined, password: string): string;
/**
 * Whether `hash` is a hash of `password`.
 *
 * @throws {HookError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function verify(password: string, hash: string): boolean;
export type HookError = import('./barbless-hooks-types.js').HookError;
