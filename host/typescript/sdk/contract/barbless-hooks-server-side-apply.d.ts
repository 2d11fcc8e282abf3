/** @module Interface barbless:hooks/server-side-apply@0.2.2 **/
/**
 * As `patch-collector.apply`.
 */
export function apply(patches: PatchCollector, object: string, options: Options, ownership: Ownership): void;
export type PatchCollector = import('./barbless-hooks-patch-collector.js').PatchCollector;
export type Options = import('./barbless-hooks-patch-collector.js').Options;
/**
 * How fields are owned.
 */
export interface Ownership {
  /**
   * Takes the fields of other managers instead of failing. It needs the verb `patch` too.
   */
  force: boolean,
  /**
   * A field manager in place of the hook's own: up to 40 letters, digits, `-`, `_` or `.`.
   */
  fieldManager?: string,
}
