/** @module Interface barbless:hooks/task@0.2.2 **/
/**
 * Not set for a module, or in a run for events, synchronization, readiness or `after-render`.
 */
export function current(): Identity | undefined;
/**
 * JSON text of a Job in the namespace of the application, as the API server has it now. It needs the verb `watch`.
 *
 * @throws {string} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function job(name: string): string | undefined;
/**
 * A change of an application, a request for an action, or one time of a schedule.
 */
export interface Identity {
  /**
   * Up to 16 lower-case letters and digits. It is the same after "not yet", a retry and a restart of the operator.
   */
  id: string,
  /**
   * When it started, in milliseconds since 1970.
   */
  startUnixMs: bigint,
}
