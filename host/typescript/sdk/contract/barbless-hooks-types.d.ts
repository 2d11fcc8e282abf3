/** @module Interface barbless:hooks/types@0.2.2 **/
/**
 * Why a hook failed. Shown to users verbatim.
 */
export interface HookError {
  /**
   * A stable, searchable reason code in CamelCase: `DatabaseNotReady`.
   */
  code: string,
  /**
   * What went wrong, naming the objects involved.
   */
  message: string,
  /**
   * What a user can do about it.
   */
  hint?: string,
  /**
   * Milliseconds to wait before the retry, instead of the default backoff. The host clamps it between one second
   * and the maximum backoff of the queue.
   */
  retryAfterMs?: bigint,
}
