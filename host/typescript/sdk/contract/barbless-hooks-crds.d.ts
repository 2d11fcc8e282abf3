/** @module Interface barbless:hooks/crds@0.2.2 **/
/**
 * The objects (JSON text), in an `after-render` run. The operations of that run can edit and drop them.
 *
 * @throws {string} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function read(): Array<string>;
