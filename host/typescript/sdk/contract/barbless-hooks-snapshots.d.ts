/** @module Interface barbless:hooks/snapshots@0.2.2 **/
/**
 * The objects whose changes triggered this run, one per change and in the same order: their current state or, if
 * deleted, their last known state. An object with no known state has the projection `null`. Empty for other
 * triggers.
 */
export function changed(): Snapshot;
/**
 * The rendered objects, Helm hooks included. Set in an `after-render` or `before-apply` run.
 */
export function rendered(): Snapshot | undefined;
/**
 * Opens the snapshot of a kubernetes binding of the running hook.
 *
 * @throws {SnapshotError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function open(binding: string): Snapshot;
/**
 * Why a snapshot is unavailable.
 */
export type SnapshotError = SnapshotErrorNoSuchBinding | SnapshotErrorNotSynchronised;
/**
 * The hook has no binding of this name.
 */
export interface SnapshotErrorNoSuchBinding {
  tag: 'no-such-binding',
}
/**
 * The binding is not synchronised, for example because its filter fails; with the reason. Never shown as
 * an empty snapshot.
 */
export interface SnapshotErrorNotSynchronised {
  tag: 'not-synchronised',
  val: string,
}

/**
* One object of a snapshot. Read only the fields that you need: the text of a whole object is costly to parse.
*/
export class Item {
  /**
   * This type does not have a public constructor.
   */
  private constructor();
  /**
  * Name of the object.
  */
  name(): string;
  /**
  * Its namespace; empty for a cluster-scoped object.
  */
  namespace(): string;
  /**
  * Value at a JSON pointer (RFC 6901) of the projection as JSON text, if there is one.
  */
  get(pointer: string): string | undefined;
  /**
  * The projection as JSON text.
  */
  json(): string;
  /**
  * The whole object as JSON text, if the binding keeps it.
  */
  object(): string | undefined;
}

/**
* The objects of one binding, ordered by namespace and name.
*/
export class Snapshot {
  /**
   * This type does not have a public constructor.
   */
  private constructor();
  /**
  * The number of objects.
  */
  len(): number;
  /**
  * The item at an index, if there is one.
  */
  at(index: number): Item | undefined;
  /**
  * All projections as one JSON array.
  */
  json(): string;
}
