/** @module Interface barbless:hooks/run-state@0.2.2 **/
/**
 * Whether the application is being deleted. A suspension is no deletion.
 */
export function isApplicationDeleting(): boolean;
/**
 * In the run of a controller: why its previous run for the same object has failed. A restart forgets it.
 */
export function lastFailure(): RunFailure | undefined;
/**
 * Why a run has failed.
 */
export interface RunFailure {
  /**
   * A reason code of the API server, the host or the hook, such as `Invalid` or `Conflict`.
   */
  reason: string,
  /**
   * The cause, without secrets.
   */
  message: string,
  /**
   * The operation that was refused, such as `apply Service shop/web`.
   */
  operation?: string,
}
