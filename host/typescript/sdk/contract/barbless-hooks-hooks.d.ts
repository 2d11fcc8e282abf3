/** @module Interface barbless:hooks/hooks@0.2.2 **/
/**
 * The hooks of this component, or what is wrong with them. Called once after loading, when only the `log` import
 * works. Must always return the same result.
 *
 * @throws {Error & { payload: string }} The error of the result, as the `payload` of the thrown error.
 */
export function describe(): Array<HookDeclaration>;
/**
 * Further `schedule`, `kubernetes` and `queued` bindings of a hook that has `from-settings`, for these settings (JSON
 * text, with defaults applied). Only `log` and `instance` work. An error rejects the settings.
 *
 * @throws {Error & { payload: string }} The error of the result, as the `payload` of the thrown error.
 */
export function bindingsFor(hook: string, settings: string): Array<Binding>;
/**
 * Runs a hook.
 */
export function run(hook: string, context: Context, patches: PatchCollector): Outcome;
export type HookError = import('./barbless-hooks-types.js').HookError;
export type PatchCollector = import('./barbless-hooks-patch-collector.js').PatchCollector;
/**
 * At most `burst` runs at once, then one per `min-interval-ms`.
 */
export interface RateLimit {
  /**
   * Milliseconds between two runs.
   */
  minIntervalMs: bigint,
  /**
   * Runs allowed back to back without a pause. At least 1.
   */
  burst: number,
}
/**
 * A readiness probe.
 */
export interface ReadinessBinding {
  /**
   * Seconds between two runs: 1 to 3600.
   */
  periodSeconds: number,
}
/**
 * An action for `barbless run`.
 */
export interface ActionBinding {
  /**
   * A DNS label, unique in the package.
   */
  name: string,
  /**
   * One line for users.
   */
  description: string,
  /**
   * The OpenAPI schema (JSON or YAML text) of an object with the parameters. Without one, there are none.
   */
  parameters?: string,
}
/**
 * A schedule.
 */
export interface ScheduleBinding {
  /**
   * Unique among the schedules of the hook.
   */
  name: string,
  /**
   * Five fields, or six with seconds first; `@every 5m`, `@hourly` and similar; an optional `TZ=Area/City `
   * prefix.
   */
  crontab: string,
}
/**
 * A label selector operator.
 * # Variants
 * 
 * ## `"in"`
 * 
 * Its value is one of the values.
 * ## `"not-in"`
 * 
 * It is absent, or its value is none of the values.
 * ## `"exists"`
 * 
 * The label exists.
 * ## `"does-not-exist"`
 * 
 * The label does not exist.
 */
export type LabelOperator = "in" | "not-in" | "exists" | "does-not-exist";
/**
 * One condition on a label.
 */
export interface LabelRequirement {
  /**
   * Name of the label.
   */
  key: string,
  /**
   * The selector operator.
   */
  operator: LabelOperator,
  /**
   * The values for `in` and `not-in`; empty otherwise.
   */
  values: Array<string>,
}
/**
 * A label selector. All of its requirements must match.
 */
export interface LabelSelector {
  /**
   * Label and value.
   */
  matchLabels: Array<[string, string]>,
  /**
   * Further conditions.
   */
  matchExpressions: Array<LabelRequirement>,
}
/**
 * One condition on a field.
 */
export interface FieldRequirement {
  /**
   * Path of the field, for example `status.phase`.
   */
  field: string,
  /**
   * True for `=`, false for `!=`.
   */
  equals: boolean,
  /**
   * The value to compare with.
   */
  value: string,
}
/**
 * How an object is projected.
 */
export type Projection = ProjectionWhole | ProjectionFields | ProjectionJq | ProjectionComponent;
/**
 * Not at all: the whole object is kept, without `metadata.managedFields`.
 */
export interface ProjectionWhole {
  tag: 'whole',
}
/**
 * These JSON pointers (RFC 6901); the projection is an object from pointer to value, `null` where absent.
 * Cheap, and needs no program.
 */
export interface ProjectionFields {
  tag: 'fields',
  val: Array<string>,
}
/**
 * A jq program. No output is null, several are a list.
 */
export interface ProjectionJq {
  tag: 'jq',
  val: string,
}
/**
 * The `filter` export of this component.
 */
export interface ProjectionComponent {
  tag: 'component',
}
/**
 * A change of an object.
 * # Variants
 * 
 * ## `"added"`
 * 
 * The object was created, or started to match.
 * ## `"modified"`
 * 
 * It changed.
 * ## `"deleted"`
 * 
 * The object was deleted, or no longer matches.
 */
export type WatchEventType = "added" | "modified" | "deleted";
/**
 * A selection of cluster objects, kept as a snapshot, whose changes run the hook.
 */
export interface KubernetesBinding {
  /**
   * Unique among the kubernetes bindings of the hook: the name of the snapshot.
   */
  name: string,
  /**
   * `v1`, `apps/v1`, … It can be empty for a built-in kind.
   */
  apiVersion: string,
  /**
   * `ConfigMap`, `Deployment`, … A built-in kind can also have its plural or short name.
   */
  kind: string,
  /**
   * Only objects of these names; empty selects all.
   */
  nameSelector: Array<string>,
  /**
   * Only objects with these labels.
   */
  labelSelector?: LabelSelector,
  /**
   * Only objects whose fields match, where the API server supports the field.
   */
  fieldSelector: Array<FieldRequirement>,
  /**
   * How an object is projected before it is kept. An event whose projection is unchanged runs nothing.
   */
  filter: Projection,
  /**
   * Which changes run the hook; empty: only the snapshot is kept.
   */
  executeOnEvents: Array<WatchEventType>,
  /**
   * Run once with all objects when the binding is enabled.
   */
  executeOnSynchronization: boolean,
  /**
   * The package is not applied before that first run has succeeded.
   */
  waitForSynchronization: boolean,
  /**
   * Keep whole objects in addition to their projections.
   */
  keepFullObjects: boolean,
  /**
   * Name of a group, accepted for compatibility with shell-operator. A run sees all snapshots of its hook and
   * the changes in any of them, so related bindings need no group.
   */
  group?: string,
  /**
   * Names of other kubernetes bindings of this hook, which must exist. Their snapshots are available whether or
   * not they are listed.
   */
  includeSnapshotsFrom: Array<string>,
  /**
   * Only objects in these namespaces. Empty selects all for a module; an application sees only its own.
   */
  namespaceNames: Array<string>,
  /**
   * Only objects in namespaces with these labels, and of those names if there are any. Modules only. The objects
   * of a namespace that starts or stops matching are reported as added or deleted.
   */
  namespaceLabels?: LabelSelector,
}
/**
 * A binding whose runs go through a queue.
 */
export type BackgroundBinding = BackgroundBindingSchedule | BackgroundBindingKubernetes;
/**
 * See `binding`.
 */
export interface BackgroundBindingSchedule {
  tag: 'schedule',
  val: ScheduleBinding,
}
/**
 * See `binding`.
 */
export interface BackgroundBindingKubernetes {
  tag: 'kubernetes',
  val: KubernetesBinding,
}
/**
 * A binding with its own queue and failure policy.
 */
export interface QueuedBinding {
  /**
   * The binding.
   */
  binding: BackgroundBinding,
  /**
   * The queue of its runs.
   */
  queue: string,
  /**
   * A failed run is recorded and not retried.
   */
  allowFailure: boolean,
}
/**
 * Requests that are sent to an admission webhook, as in the Kubernetes `RuleWithOperations`.
 */
export interface AdmissionRule {
  /**
   * The empty string is the core group. No `*`.
   */
  apiGroups: Array<string>,
  /**
   * Versions, or `*` alone.
   */
  apiVersions: Array<string>,
  /**
   * `pods`, `pods/exec`, `pods/*`. No `*` for the resource.
   */
  resources: Array<string>,
  /**
   * `CREATE`, `UPDATE`, `DELETE`, `CONNECT`, or `*` alone.
   */
  operations: Array<string>,
  /**
   * `Cluster`, `Namespaced` or `*`.
   */
  scope: string,
}
/**
 * An admission webhook.
 */
export interface AdmissionBinding {
  /**
   * A DNS name of at least three labels, unique among the module's webhooks of its kind.
   */
  name: string,
  /**
   * Requests that match any of these are sent. At least one.
   */
  rules: Array<AdmissionRule>,
  /**
   * `failurePolicy: Ignore`: a request passes if the hook fails, times out or cannot be reached.
   */
  ignoreFailure: boolean,
  /**
   * How long the API server waits: 1 to 30.
   */
  timeoutSeconds: number,
  /**
   * Only objects with these labels.
   */
  labelSelector?: LabelSelector,
  /**
   * Only objects in namespaces with these labels.
   */
  namespaceLabels?: LabelSelector,
  /**
   * Name and CEL expression of conditions that must all hold. The API server evaluates them.
   */
  matchConditions: Array<[string, string]>,
}
/**
 * Conversions between versions of a CustomResourceDefinition in the module's `crds/`.
 */
export interface ConversionBinding {
  /**
   * Unique among the conversion bindings of the hook.
   */
  name: string,
  /**
   * `<plural>.<group>`.
   */
  crdName: string,
  /**
   * Pairs of source and target version. The host chains the conversions of all hooks of the module.
   */
  conversions: Array<[string, string]>,
}
/**
 * What triggers a hook. The number of a lifecycle binding is its order: lower runs first, ties are broken by hook
 * name.
 */
export type Binding = BindingOnStartup | BindingBeforeHelm | BindingAfterRender | BindingBeforeApply | BindingOnFailure | BindingAfterHelm | BindingBeforeDeleteHelm | BindingAfterDeleteHelm | BindingSchedule | BindingKubernetes | BindingQueued | BindingReadiness | BindingAction | BindingFromSettings | BindingValidating | BindingMutating | BindingConversion | BindingBeforeAll | BindingAfterAll;
/**
 * Once after the package was loaded.
 */
export interface BindingOnStartup {
  tag: 'on-startup',
  val: number,
}
/**
 * Before the templates are rendered.
 */
export interface BindingBeforeHelm {
  tag: 'before-helm',
  val: number,
}
/**
 * Between rendering and the plan. The run has `snapshots.rendered`, and its operations edit those objects.
 */
export interface BindingAfterRender {
  tag: 'after-render',
  val: number,
}
/**
 * After the host has admitted the plan of an installation, upgrade or rollback, and before its first write. The
 * run has `release.plan` and `snapshots.rendered`, and cannot set values or outputs. Applications only.
 */
export interface BindingBeforeApply {
  tag: 'before-apply',
  val: number,
}
/**
 * Once for a failed revision, before any automatic rollback. The run has `release.failure`, and cannot set
 * values or outputs. Applications only.
 */
export interface BindingOnFailure {
  tag: 'on-failure',
  val: number,
}
/**
 * After the rendered objects were applied.
 */
export interface BindingAfterHelm {
  tag: 'after-helm',
  val: number,
}
/**
 * Before the release is removed.
 */
export interface BindingBeforeDeleteHelm {
  tag: 'before-delete-helm',
  val: number,
}
/**
 * After the release was removed.
 */
export interface BindingAfterDeleteHelm {
  tag: 'after-delete-helm',
  val: number,
}
/**
 * On a cron schedule.
 */
export interface BindingSchedule {
  tag: 'schedule',
  val: ScheduleBinding,
}
/**
 * When objects of the cluster change.
 */
export interface BindingKubernetes {
  tag: 'kubernetes',
  val: KubernetesBinding,
}
/**
 * A schedule or kubernetes binding that does not use `queue` and `allow-failure` of its hook.
 */
export interface BindingQueued {
  tag: 'queued',
  val: QueuedBinding,
}
/**
 * After each apply and then periodically. The application is ready only while the last run has succeeded.
 */
export interface BindingReadiness {
  tag: 'readiness',
  val: ReadinessBinding,
}
/**
 * When a user requests it. Applications only.
 */
export interface BindingAction {
  tag: 'action',
  val: ActionBinding,
}
/**
 * The bindings that `bindings-for` returns. Applications only.
 */
export interface BindingFromSettings {
  tag: 'from-settings',
}
/**
 * A validating admission webhook. Modules only, as are the next two; see `review`.
 */
export interface BindingValidating {
  tag: 'validating',
  val: AdmissionBinding,
}
/**
 * A mutating admission webhook. It is called before validating webhooks and may change the object.
 */
export interface BindingMutating {
  tag: 'mutating',
  val: AdmissionBinding,
}
/**
 * A conversion webhook for a CRD.
 */
export interface BindingConversion {
  tag: 'conversion',
  val: ConversionBinding,
}
/**
 * Before a converge runs the modules. For global hooks only.
 */
export interface BindingBeforeAll {
  tag: 'before-all',
  val: number,
}
/**
 * After a converge ran the modules. For global hooks only.
 */
export interface BindingAfterAll {
  tag: 'after-all',
  val: number,
}
/**
 * One hook. Without a binding it never runs, and the host warns about it.
 */
export interface HookDeclaration {
  /**
   * Unique in the component. Letters, digits, `-`, `_`, `.` and `/`; at most 253 characters.
   */
  name: string,
  /**
   * What triggers the hook.
   */
  bindings: Array<Binding>,
  /**
   * The queue for its schedule and kubernetes runs. Runs in one queue are sequential; queues are independent.
   * Default: `main`.
   */
  queue: string,
  /**
   * A failing run of a schedule or kubernetes binding is recorded and dropped instead of being retried.
   */
  allowFailure: boolean,
  /**
   * How often the hook may run because of schedules and events.
   */
  rateLimit?: RateLimit,
}
/**
 * One request for an action.
 */
export interface ActionCall {
  /**
   * Name of the action.
   */
  name: string,
  /**
   * Unique to the request, and the same after `not-yet`. It is valid in the name of an object.
   */
  id: string,
  /**
   * The Kubernetes user who made it.
   */
  user: string,
  /**
   * An object (JSON text) that satisfies the schema, with its defaults.
   */
  parameters: string,
}
/**
 * One change that led to a run. The snapshot is newer than, or as new as, every change.
 */
export interface Change {
  /**
   * Name of the kubernetes binding.
   */
  binding: string,
  /**
   * What happened.
   */
  event: WatchEventType,
  /**
   * Namespace of the object; empty for a cluster-scoped one.
   */
  namespace: string,
  /**
   * Name of the object.
   */
  name: string,
}
/**
 * What triggered this run.
 */
export type Trigger = TriggerOnStartup | TriggerBeforeHelm | TriggerAfterRender | TriggerBeforeApply | TriggerOnFailure | TriggerAfterHelm | TriggerBeforeDeleteHelm | TriggerAfterDeleteHelm | TriggerSchedule | TriggerReadiness | TriggerAction | TriggerSynchronization | TriggerEvents | TriggerValidating | TriggerMutating | TriggerConversion | TriggerBeforeAll | TriggerAfterAll;
/**
 * See `binding`.
 */
export interface TriggerOnStartup {
  tag: 'on-startup',
}
/**
 * See `binding`.
 */
export interface TriggerBeforeHelm {
  tag: 'before-helm',
}
/**
 * See `binding`.
 */
export interface TriggerAfterRender {
  tag: 'after-render',
}
/**
 * See `binding`.
 */
export interface TriggerBeforeApply {
  tag: 'before-apply',
}
/**
 * See `binding`.
 */
export interface TriggerOnFailure {
  tag: 'on-failure',
}
/**
 * See `binding`.
 */
export interface TriggerAfterHelm {
  tag: 'after-helm',
}
/**
 * See `binding`.
 */
export interface TriggerBeforeDeleteHelm {
  tag: 'before-delete-helm',
}
/**
 * See `binding`.
 */
export interface TriggerAfterDeleteHelm {
  tag: 'after-delete-helm',
}
/**
 * The schedule of this name is due.
 */
export interface TriggerSchedule {
  tag: 'schedule',
  val: string,
}
/**
 * See `binding`.
 */
export interface TriggerReadiness {
  tag: 'readiness',
}
/**
 * A user has requested an action.
 */
export interface TriggerAction {
  tag: 'action',
  val: ActionCall,
}
/**
 * The kubernetes bindings of these names were enabled: their snapshots hold all objects.
 */
export interface TriggerSynchronization {
  tag: 'synchronization',
  val: Array<string>,
}
/**
 * Objects changed since the last run. A burst of changes is one run.
 */
export interface TriggerEvents {
  tag: 'events',
  val: Array<Change>,
}
/**
 * An admission request for the validating binding of this name.
 */
export interface TriggerValidating {
  tag: 'validating',
  val: string,
}
/**
 * An admission request for the mutating binding of this name.
 */
export interface TriggerMutating {
  tag: 'mutating',
  val: string,
}
/**
 * A conversion request for the conversion binding of this name.
 */
export interface TriggerConversion {
  tag: 'conversion',
  val: string,
}
/**
 * See `binding`.
 */
export interface TriggerBeforeAll {
  tag: 'before-all',
}
/**
 * See `binding`.
 */
export interface TriggerAfterAll {
  tag: 'after-all',
}
/**
 * Information about a run, in addition to what the imports provide.
 */
export interface Context {
  /**
   * What triggered the run.
   */
  trigger: Trigger,
  /**
   * 1 for the first attempt, 2 for the first retry, …
   */
  attempt: number,
  /**
   * No requested operation will be applied.
   */
  dryRun: boolean,
}
/**
 * What a hook waits for.
 */
export interface Wait {
  /**
   * Shown to users.
   */
  reason: string,
  /**
   * Milliseconds until the next run. It has the default and the bounds of `retry-after-ms` in `hook-error`.
   */
  delayMs?: bigint,
  /**
   * What a user can do about it.
   */
  hint?: string,
}
/**
 * How a run ends.
 */
export type Outcome = OutcomeDone | OutcomeNotYet | OutcomeFailed;
/**
 * Its operations, values, outputs and metrics take effect.
 */
export interface OutcomeDone {
  tag: 'done',
}
/**
 * Only its operations take effect, and the hook runs again.
 */
export interface OutcomeNotYet {
  tag: 'not-yet',
  val: Wait,
}
/**
 * Only the operations that were marked `on-failure` take effect.
 */
export interface OutcomeFailed {
  tag: 'failed',
  val: HookError,
}
