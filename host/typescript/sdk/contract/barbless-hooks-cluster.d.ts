/** @module Interface barbless:hooks/cluster@0.2.2 **/
/**
 * An object (JSON text), if it exists. An empty namespace is that of the application or module.
 *
 * @throws {ReadError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function get(apiVersion: string, kind: string, namespace: string, name: string): string | undefined;
/**
 * The objects (JSON text) that match the selectors, which have the syntax of kubectl and can be empty. An empty
 * namespace is that of an application, and all namespaces for a module.
 *
 * @throws {ReadError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function list(apiVersion: string, kind: string, namespace: string, labelSelector: string, fieldSelector: string): Array<string>;
/**
 * The served API versions: `v1`, `apps/v1`, …
 *
 * @throws {ReadError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function apiVersions(): Array<string>;
/**
 * The kinds of an API version; empty if it is not served.
 *
 * @throws {ReadError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
 */
export function kinds(apiVersion: string): Array<Kind>;
/**
 * Why a read failed; each case holds a message.
 */
export type ReadError = ReadErrorForbidden | ReadErrorKindNotServed | ReadErrorFailed;
/**
 * The grant or RBAC does not allow it.
 */
export interface ReadErrorForbidden {
  tag: 'forbidden',
  val: string,
}
/**
 * The cluster does not serve the kind, for example because its CRD is not installed.
 */
export interface ReadErrorKindNotServed {
  tag: 'kind-not-served',
  val: string,
}
/**
 * The API server failed or did not respond, or the response is too large.
 */
export interface ReadErrorFailed {
  tag: 'failed',
  val: string,
}
/**
 * A kind that the cluster serves.
 */
export interface Kind {
  /**
   * `ConfigMap`
   */
  name: string,
  /**
   * `configmaps`
   */
  plural: string,
  /**
   * Whether its objects are in namespaces.
   */
  namespaced: boolean,
}
