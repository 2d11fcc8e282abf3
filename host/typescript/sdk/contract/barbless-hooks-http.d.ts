/** @module Interface barbless:hooks/http@0.2.2 **/
/**
 * Sends a request and waits for the response.
 *
 * @throws {HttpError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function send(request: Request): Response;
/**
 * A request.
 */
export interface Request {
  /**
   * `GET`, `HEAD`, `POST`, `PUT`, `PATCH`, `DELETE` or `OPTIONS`.
   */
  method: string,
  /**
   * An `https` or `http` URL.
   */
  url: string,
  /**
   * Names and values. `Host` and the headers that control the connection cannot be set.
   */
  headers: Array<[string, string]>,
  /**
   * The body.
   */
  body: Uint8Array,
  /**
   * Milliseconds for the whole exchange; 0 is 10 seconds. The wall-clock limit of the run applies too.
   */
  timeoutMs: number,
}
/**
 * A response with any status. Redirects are not followed: send another request, which is checked like the first.
 */
export interface Response {
  /**
   * The status code.
   */
  status: number,
  /**
   * Names in lower case, and values.
   */
  headers: Array<[string, string]>,
  /**
   * The body.
   */
  body: Uint8Array,
}
/**
 * Why there is no response; each case holds a message.
 */
export type HttpError = HttpErrorDenied | HttpErrorFailed;
/**
 * The host, its address or the method is not allowed.
 */
export interface HttpErrorDenied {
  tag: 'denied',
  val: string,
}
/**
 * The connection failed or timed out, or the response is too large.
 */
export interface HttpErrorFailed {
  tag: 'failed',
  val: string,
}
