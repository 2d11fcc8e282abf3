/** @module Interface barbless:hooks/base-values@0.2.2 **/
/**
 * JSON text of the value at a JSON pointer, if there is one.
 *
 * @throws {string} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function get(pointer: string): string | undefined;
