/** @module Interface barbless:hooks/settings@0.2.2 **/
/**
 * JSON text of the value at a JSON pointer, if there is one.
 */
export function get(pointer: string): string | undefined;
