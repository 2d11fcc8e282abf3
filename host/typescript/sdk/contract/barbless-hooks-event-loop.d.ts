/** @module Interface barbless:hooks/event-loop@0.2.2 **/
/**
 * Starts a request, and returns its number. It proceeds during `wait`, with at most five others.
 */
export function start(request: Request): number;
/**
 * Waits until a request has ended, or the timeout has passed. The time counts towards the wall-clock limit.
 */
export function wait(timeoutMs: number): Wakeup;
/**
 * The result of a request. One that has not ended is cancelled.
 *
 * @throws {HttpError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function finish(number: number): Response;
export type Request = import('./barbless-hooks-http.js').Request;
export type Response = import('./barbless-hooks-http.js').Response;
export type HttpError = import('./barbless-hooks-http.js').HttpError;
/**
 * The end of a `wait`.
 */
export interface Wakeup {
  /**
   * How far the clock has advanced.
   */
  elapsedMs: number,
  /**
   * The request that has ended, unless the timeout came first.
   */
  ended?: number,
}
