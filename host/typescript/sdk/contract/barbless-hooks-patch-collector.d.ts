/** @module Interface barbless:hooks/patch-collector@0.2.2 **/
/**
 * The subresource that an operation targets.
 * # Variants
 * 
 * ## `"status"`
 * 
 * `status`
 * ## `"scale"`
 * 
 * `scale`
 */
export type Subresource = "status" | "scale";
/**
 * The deletion propagation policy: what happens to the dependents of a deleted object.
 * # Variants
 * 
 * ## `"foreground"`
 * 
 * Dependents are deleted first, then the object.
 * ## `"background"`
 * 
 * The object is deleted first, its dependents in the background.
 * ## `"orphan"`
 * 
 * Dependents are not deleted.
 */
export type Propagation = "foreground" | "background" | "orphan";
/**
 * An object to patch or delete.
 */
export interface ObjectRef {
  /**
   * `v1`, `apps/v1`, … It can be empty for a built-in kind.
   */
  apiVersion: string,
  /**
   * `ConfigMap`, `Deployment`, … A built-in kind can also have its plural or short name.
   */
  kind: string,
  /**
   * Empty for the namespace of the application, which is the only one that an application may name. A module
   * may name those of its grant.
   */
  namespace: string,
  /**
   * Name of the object.
   */
  name: string,
}
/**
 * How an operation is applied.
 */
export interface Options {
  /**
   * The whole object if absent.
   */
  subresource?: Subresource,
  /**
   * For patches: a missing object is not an error. A deletion always ignores a missing object.
   */
  ignoreMissingObject: boolean,
  /**
   * Apply the operation even if the run fails after this call. Use it to report a failure in a status.
   */
  onFailure: boolean,
}

/**
* Collects operations in order. Nothing is applied before `run` returns. All operations are validated first: if
* one is malformed or not granted, none is applied. They are then applied in order, stopping at the first that the
* API server rejects. The result of each is kept in the run record.
* 
* An object or a patch that is a JSON string is read as YAML. Since 0.2.2, an operation whose object has a
* `metadata.resourceVersion` fails with `Conflict` unless that is the current one.
* 
* Limits: 1 000 operations of at most 1 MiB each and 8 MiB together. A call beyond that aborts the run.
*/
export class PatchCollector {
  /**
   * This type does not have a public constructor.
   */
  private constructor();
  /**
  * Creates an object (JSON text); it is an error if it exists. A `policy/v1` Eviction evicts the Pod of its
  * name, and needs the permission to delete that Pod.
  */
  create(object: string, options: Options): void;
  /**
  * Creates an object unless it exists.
  */
  createIfNotExists(object: string, options: Options): void;
  /**
  * Creates an object, or replaces it as a whole: fields that are not specified are removed. Prefer `apply`.
  */
  createOrUpdate(object: string, options: Options): void;
  /**
  * Server-side apply: sets only the specified fields, under the hook's own field manager.
  * Conflicts with other managers are errors.
  */
  apply(object: string, options: Options): void;
  /**
  * JSON merge patch (RFC 7396). The host reads the object, patches it and writes it back, so the host's
  * identity needs the RBAC verbs `get` and `update` on the resource, not `patch`.
  */
  mergePatch(target: ObjectRef, patch: string, options: Options): void;
  /**
  * JSON patch (RFC 6902). As for `merge-patch`, the host's identity needs the RBAC verbs `get` and `update`.
  */
  jsonPatch(target: ObjectRef, patch: string, options: Options): void;
  /**
  * Replaces the object with the output of the jq program, which must be exactly one object. The patch is
  * retried on a conflict; nothing is written if nothing changes. With subresource `status` the program sees the
  * whole object, and only the status is written. As for `merge-patch`, the host's identity needs the RBAC verbs
  * `get` and `update`.
  */
  jqPatch(target: ObjectRef, program: string, options: Options): void;
  /**
  * Deletes an object without waiting for it to be removed. A missing object is not an error.
  */
  "delete"(target: ObjectRef, propagation: Propagation, options: Options): void;
}
