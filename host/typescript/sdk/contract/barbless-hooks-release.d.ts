/** @module Interface barbless:hooks/release@0.2.2 **/
/**
 * Set in the `on-startup`, `before-helm`, `before-apply` and `after-helm` runs of an application.
 */
export function current(): Transition | undefined;
/**
 * Set in a `before-apply` run.
 */
export function plan(): RevisionPlan | undefined;
/**
 * Set in an `on-failure` run.
 */
export function failure(): RevisionFailure | undefined;
/**
 * What a revision does.
 * # Variants
 * 
 * ## `"install"`
 * 
 * There was no release before.
 * ## `"upgrade"`
 * 
 * The release changes.
 * ## `"rollback"`
 * 
 * The objects of an earlier revision are restored.
 */
export type Action = "install" | "upgrade" | "rollback";
/**
 * The last change of the version or the settings.
 */
export interface Transition {
  /**
   * What the change is.
   */
  action: Action,
  /**
   * Whether its objects have been applied. Hooks also run again after that.
   */
  applied: boolean,
  /**
   * The version before the change.
   */
  previousVersion?: string,
  /**
   * The settings (JSON text) before the change, without the sensitive ones.
   */
  previousSettings?: string,
}
/**
 * What happens to an object.
 * # Variants
 * 
 * ## `"create"`
 * 
 * It becomes part of the release.
 * ## `"update"`
 * 
 * Its manifest changes.
 * ## `"delete"`
 * 
 * It is deleted.
 */
export type ChangeType = "create" | "update" | "delete";
/**
 * An object that a revision changes.
 */
export interface ObjectChange {
  /**
   * What happens to it.
   */
  change: ChangeType,
  /**
   * `v1`, `apps/v1`, …
   */
  apiVersion: string,
  /**
   * `ConfigMap`, `Deployment`, …
   */
  kind: string,
  /**
   * Empty for a cluster-scoped object.
   */
  namespace: string,
  /**
   * Name of the object.
   */
  name: string,
}
/**
 * The revision that is about to be made.
 */
export interface RevisionPlan {
  /**
   * What it does.
   */
  action: Action,
  /**
   * Its number.
   */
  revision: number,
  /**
   * The version of the package that its objects are of.
   */
  version: string,
  /**
   * The objects that differ from those of the release. Helm hooks and the CRDs of `crds/` are not listed.
   */
  changes: Array<ObjectChange>,
}
/**
 * A revision that has failed.
 */
export interface RevisionFailure {
  /**
   * Its number.
   */
  revision: number,
  /**
   * The version of the package that its objects are of.
   */
  version: string,
  /**
   * A reason code, such as `ImmutableField`.
   */
  reason: string,
  /**
   * The cause, without secrets.
   */
  message: string,
}
