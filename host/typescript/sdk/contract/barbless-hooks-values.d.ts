/** @module Interface barbless:hooks/values@0.2.2 **/
/**
 * JSON text of the value at a path, if there is one.
 */
export function get(pointer: string): string | undefined;
/**
 * Sets the value at a path; missing parent objects are created.
 *
 * @throws {ValuesError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function set(pointer: string, json: string): void;
/**
 * Removes the value at a path; a missing value is not an error.
 *
 * @throws {ValuesError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function remove(pointer: string): void;
/**
 * Why a change was rejected immediately.
 */
export type ValuesError = ValuesErrorBadPointer | ValuesErrorBadJson | ValuesErrorBadPath | ValuesErrorTooLarge | ValuesErrorReadOnly;
/**
 * The pointer is malformed; with the reason.
 */
export interface ValuesErrorBadPointer {
  tag: 'bad-pointer',
  val: string,
}
/**
 * The string is not valid JSON; with the reason.
 */
export interface ValuesErrorBadJson {
  tag: 'bad-json',
  val: string,
}
/**
 * A parent is not an object or an array, or an index is out of range.
 */
export interface ValuesErrorBadPath {
  tag: 'bad-path',
  val: string,
}
/**
 * The document would exceed its limit of 1 MiB.
 */
export interface ValuesErrorTooLarge {
  tag: 'too-large',
}
/**
 * The path belongs to the user's settings.
 */
export interface ValuesErrorReadOnly {
  tag: 'read-only',
  val: string,
}
