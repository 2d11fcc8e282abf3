/** @module Interface barbless:hooks/controllers@0.2.2 **/
/**
 * Called once, after `hooks.describe` and in the same instance.
 */
export function describe(): Array<Controller>;
/**
 * One such hook. The bindings that it names keep whole objects, and have all events.
 */
export interface Controller {
  /**
   * Name of the hook. A change in one of its other kubernetes bindings runs it for all objects.
   */
  hook: string,
  /**
   * Its kubernetes binding for the objects.
   */
  binding: string,
  /**
   * Its kubernetes bindings for objects that have one of those in `metadata.ownerReferences`.
   */
  owns: Array<string>,
  /**
   * The host adds it to each object before the first run, and removes it after a run that began with
   * `metadata.deletionTimestamp` set is `done`. Without one, no run gets an object that is being deleted.
   */
  finalizer?: string,
}
