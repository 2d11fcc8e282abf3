// Generated from host/engine/src/documents. To update:
// BARBLESS_UPDATE_DOCS=1 cargo test --workspace --test it typescript::

export interface List<T> {
  items: T[];
  /** What is missing from the list, and why. */
  notes?: string[];
}

/** An action of an application. */
export interface ActionInfo {
  description: string;
  hook: string;
  name: string;
  parameters: ActionParameter[];
}

export interface ActionParameter {
  default: unknown;
  description: string;
  name: string;
  required: boolean;
}

/** How far a request is. */
export interface ActionStatus {
  hint: string | null;
  id: string;
  /** Why it has failed, or what it waits for. */
  message: string;
  /** The log lines and operations of that run. */
  output: string[];
  phase: string;
  reason: string;
  /** The ID of its last run. */
  run: number | null;
  /** Whether that run has set values or outputs. */
  setsValues: boolean;
  user: string;
}

/** The result of `retry` and `skip`. */
export interface AnnotationChange {
  /** Null for one that was removed. */
  annotations: Record<string, string | null>;
  name: string;
  namespace: string | null;
}

/** `status.health` of the object. */
export interface ApplicationHealth {
  message: string;
  status: string;
}

/** An Application or Module in a list. */
export interface ApplicationRow {
  created: string;
  currentVersion: string | null;
  deleted: string | null;
  health: string | null;
  lastRun: RecentRun | null;
  maintenance: string | null;
  message: string | null;
  name: string;
  /** Null for a module. */
  namespace: string | null;
  package: string | null;
  /** What waits for approval: `permissions` or `deletion`. */
  pending: string | null;
  ready: boolean;
  repository: string | null;
  /** Whether a rollback holds, so that `version` is not being installed. */
  rolledBack?: boolean;
  /** The name of a release that was installed without an operator, and so has no Application. */
  standaloneRelease?: string;
  state: string;
  version: string | null;
}

/** What a version would change if its permissions were approved. */
export interface ApprovalPlan {
  /** The permissions and hosts that the attachments request beyond those of the deployed revision. */
  attachmentRequests?: string[];
  /** Set if the request is for attachments. */
  attachments?: ReviewedAttachment[];
  /** The last revision. */
  from?: number;
  id: string;
  objects: PlannedObject[];
  operations: PlannedOperation[];
  /** With `attachments`: the permissions of the package, if they would need an approval next. */
  packagePermissions?: unknown[];
  /** Why the plan is incomplete. */
  problem: string | null;
  /** The attachments of the deployed revision that the Application no longer has. */
  removedAttachments?: string[];
  /** The whole plan, of which `objects` and `operations` are a part. Absent if no hook or template could be run. */
  review?: ScopedReview;
}

export interface ApprovalSpec {
  attachments?: string[];
  namespaces: string[];
  packageName: string;
  packageRepositoryName: string;
  permissions: unknown[];
}

/** `status.blockedBy` of the object. */
export interface BlockedBy {
  binding?: string;
  dependency?: string;
  hook?: string;
  module?: string;
  rollback?: string;
}

export interface CauseLink {
  message: string;
  subject: string;
}

/** One condition, as `metav1.Condition`. */
export interface Condition {
  /** When the status last changed, RFC 3339. */
  lastTransitionTime: string;
  /** Human-readable details. */
  message: string;
  /** The generation that this condition describes. */
  observedGeneration?: number;
  /** Stable reason code in CamelCase. */
  reason: string;
  /** True, False or Unknown. */
  status: string;
  /** Type of the condition. */
  type: string;
}

export interface ContainerProblem {
  name: string;
  problem: string;
}

/** A deletion, for `approve`. */
export interface DeletionReview {
  /** The annotations that approve it. */
  annotations: Record<string, string>;
  approved: boolean;
  id: string;
  name: string;
  namespace: string | null;
  objects: string[];
  request: string;
}

/** The spec and the requests as the reconciler has read them. */
export interface DesiredState {
  settings: unknown;
}

/** The view `why`. */
export interface Diagnosis {
  application: string;
  /** Independent causes, each a chain from an effect down to its origin. */
  causes: CauseLink[][];
  events: string[];
  log: string[];
  message: string;
  /** The most useful first. */
  next: Suggestion[];
  notes: string[];
  state: string;
  tip: string;
}

/** All state of a reconciler except snapshots, manifests and runs. */
export interface Dump {
  desired: DesiredState | null;
  internalConditions: InternalCondition[];
  name: string;
  namespace: string | null;
  package: PackageState | null;
  /** The `platform` section for `barbless plan`. Only `module/global` has it, with `showSecrets`. */
  platform?: unknown;
  queues: Queue[];
  settings: unknown;
  status: unknown;
  /** Oldest first. */
  steps: Step[];
  valueOrigins: ValueOrigin[];
  values: unknown;
}

export interface Health {
  message: string;
  status: string;
}

/** A read of the cluster or an HTTP request. */
export interface HookRequest {
  denied: boolean;
  failed: boolean;
  outcome: string;
  summary: string;
  /** `cluster` or `http`. */
  type: string;
}

/** The declaration of a hook, with its component. */
export interface HookState {
  component: string;
  digest: string | null;
  name: string;
}

export interface InternalCondition {
  message: string;
  reason: string;
  status: string;
  type: string;
}

export interface LogEntry {
  application: string;
  fields: Record<string, string>;
  hook: string;
  level: string;
  message: string;
  run: number;
  /** `hook` or `host`. */
  source: string;
  /** The start of the run. */
  started: string;
}

/** Either a sample, or with `expire` the deletion of a group. */
export interface Measurement {
  expire?: string;
  group?: string;
  kind?: string;
  labels?: Record<string, string>;
  name?: string;
  value?: number;
}

export interface ObjectChange {
  /** Null if the object was removed. */
  after: unknown;
  /** Null if the object was added. */
  before: unknown;
  /** What patches and `afterRender` hooks did to the object in this revision. */
  edits?: string[];
  /** `KIND/NAME` */
  object: string;
}

export interface ObjectDifference {
  /** Only the fields that the revision sets. Null if the object does not exist. */
  live: unknown;
  released: unknown;
}

export interface ObjectEvent {
  count: number;
  lastSeen: string | null;
  message: string;
  reason: string;
  type: string;
}

export interface ObjectManifest {
  /** Of a Pod, init containers last. */
  containers: PodContainer[];
  /** Null if the fields that the revision sets are unchanged. */
  difference: ObjectDifference | null;
  /** Null if the object does not exist. */
  live: unknown;
  /** What could not be read. */
  notes: string[];
  /** The newest revision that has the object. Null if none has, or the records cannot be read. */
  revision: number | null;
}

/** A write that a hook requested, with its result. */
export interface Operation {
  /** Why this operation was denied. All operations of the run are then skipped. */
  denial?: string;
  ignoreMissingObject?: boolean;
  message?: string;
  object?: unknown;
  onFailure?: boolean;
  operation: string;
  patch?: unknown;
  program?: string;
  propagation?: string;
  /** The reason of the API server, if it failed. */
  reason?: string;
  /** `done`, `unchanged`, `failed` or `skipped`. */
  result: string;
  subresource?: string;
  summary: string;
  /** Absent if there is an `object`. */
  target?: OperationTarget;
}

export interface OperationTarget {
  apiVersion: string;
  kind: string;
  name: string;
  namespace?: string;
}

/** Whether an operator reconciles the application. */
export interface OperatorStatus {
  message: string;
  /** `Running`, `Down` or `Unknown`. */
  state: string;
}

export interface PackageState {
  digest: unknown;
  grant: unknown;
  hooks: HookState[];
  images: unknown;
  manifest: unknown;
}

/** A deletion that waits for approval. */
export interface PendingDeletion {
  id: string;
  objects: string[];
}

export interface PermissionChanges {
  added: string[];
  isFirst: boolean;
  removed: string[];
}

/** A request for permissions, for `approve`. */
export interface PermissionReview {
  /** The name of the ApplicationApproval, once it is created. */
  approval: string | null;
  changes: PermissionChanges;
  id: string;
  name: string;
  namespace: string;
  plan: ReviewedPlan;
  spec: ApprovalSpec;
  version: string;
}

export interface PlannedObject {
  change: string;
  object: string;
}

export interface PlannedOperation {
  hook: string;
  operation: string;
}

export interface PodContainer {
  /** It waits to be restarted, so only its previous instance has a log. */
  isRestarting: boolean;
  name: string;
  restarts: number;
}

export interface Queue {
  length: number;
  name: string;
  /** `marketplace` for applications, `addon-operator` for modules. */
  system: string;
  /** Head first. */
  tasks: Task[];
}

/** A request for an action that is under way, or has ended recently. */
export interface RecentAction {
  id: string;
  message: string;
  name: string;
  phase: string;
  reason: string;
  startTime: string;
  user: string;
}

/** One run of a hook. */
export interface RecentRun {
  /** The binding that triggered the run. */
  binding: string;
  /** Name of the hook. */
  hook: string;
  /** Run ID, for `barbless runs` and `barbless logs`. */
  id: number;
  /** `Succeeded`, or the reason of its failure. */
  result: string;
  /** When the run started, RFC 3339. */
  startTime: string;
}

export interface RenderedObject {
  object: unknown;
  /** The path of its template. */
  source: string;
}

/** A patch, inline hook or extension that waits for approval. */
export interface ReviewedAttachment {
  /** `new`, `changed` or `unchanged`, compared with the deployed revision. Empty if that is not known. */
  change: string;
  /** The diff of the summary and the text, if it has changed. */
  difference: string[];
  /** Its name, kind and permissions. */
  summary: string;
  /** The patch, the script or the settings. */
  text: string;
}

/** The operator's plan, or with `unavailable` and `hint` why there is none. */
export interface ReviewedPlan {
  /** The permissions and hosts that the attachments request beyond those of the deployed revision. */
  attachmentRequests?: string[];
  attachments?: ReviewedAttachment[];
  from?: number;
  hint: string | null;
  id?: string;
  objects?: PlannedObject[];
  operations?: PlannedOperation[];
  /** With `attachments`: the permissions of the package, which are approved with them. */
  packagePermissions?: unknown[];
  problem: string | null;
  /** The attachments of the deployed revision that the Application no longer has. */
  removedAttachments?: string[];
  review?: ScopedReview;
  unavailable?: string;
}

export interface Revision {
  /** Why it was made. Absent in revisions of Helm, and of 0.1.4 and earlier. */
  cause?: string;
  description: string;
  /** Whether it only repairs the revision before it, or has newer values of hooks. */
  followUp?: boolean;
  objects: number;
  package: string;
  /** Who requested it. */
  requestedBy?: string;
  revision: number;
  rollbackOf: number | null;
  status: string;
  updated: string | null;
  version: string;
}

/** A revision with its diff. */
export interface RevisionChanges {
  /** The attachments that it has removed, added or changed, each after `- `, `+ ` or `~ `. */
  attachmentChanges?: string[];
  /** Why it was made. Absent in revisions of Helm, and of 0.1.4 and earlier. */
  cause?: string;
  changes: ObjectChange[];
  comparedWith: number | null;
  description: string;
  /** Whether it only repairs the revision before it, or has newer values of hooks. */
  followUp?: boolean;
  objects: number;
  package: string;
  /** Who requested it. */
  requestedBy?: string;
  revision: number;
  rollbackOf: number | null;
  status: string;
  updated: string | null;
  version: string;
}

/** What a rollback would do now. */
export interface RollbackPlan {
  changes: ObjectChange[];
  /** The last revision. */
  from: number;
  /** The objects with data whose deletion would wait for approval. */
  needsApproval: string[];
  /** Why it would be refused, or fail. */
  problem: TaskError | null;
  /** The revisions whose records the history limit would delete. */
  prunedRevisions?: number[];
  /** The whole plan, of which the other fields are a part. Absent if the rollback would be refused. */
  review?: ScopedReview;
  /** The revision to go back to. */
  revision: number;
}

/** The result of `rollback`. */
export interface RollbackResult {
  done: boolean;
  name: string;
  namespace: string | null;
  revision: number;
}

/** A run by itself. */
export interface Run {
  application: string;
  attempt: number;
  backtrace?: string[];
  binding: string;
  component: string;
  error?: unknown;
  hint?: string;
  hook: string;
  inputDigest: string;
  instance: RunInstance;
  /** Absent if the input was not kept. */
  limits?: Usage;
  log: string[];
  logLines: number;
  /** Why it did not succeed. */
  message?: string;
  metrics: Measurement[];
  operations: Operation[];
  /** Whether its input is kept; null if that was not checked. */
  replayable: boolean | null;
  /** Absent if the input was not kept. */
  requests?: HookRequest[];
  result: string;
  run: number;
  /** Absent if the input was not kept. */
  snapshotObjects?: Record<string, SnapshotProjection[]>;
  snapshots: Record<string, SnapshotSummary>;
  started: string;
  trigger: Trigger;
  usage: Usage;
  values: ValuesChange[];
  valuesChanges: number;
  /** Absent if the input was not kept. */
  valuesDiff?: ValueDiff[];
}

export interface RunInstance {
  isModule?: boolean;
  name: string;
  namespace: string;
  packageName: string;
  packageVersion: string;
}

/** A run in a list. */
export interface RunSummary {
  application: string;
  attempt: number;
  binding: string;
  component: string;
  hook: string;
  inputDigest: string;
  logLines: number;
  /** Why it did not succeed. */
  message?: string;
  operations: number;
  /** Whether its input is kept; null if that was not checked. */
  replayable: boolean | null;
  result: string;
  run: number;
  started: string;
  trigger: Trigger;
  usage: Usage;
  valuesChanges: number;
}

export interface Schedule {
  crontab: string;
  hook: string;
  name: string;
  next: string | null;
}

/** Whether an application may run, and what is due when. Only modules have the optional fields. */
export interface Scheduling {
  available?: boolean;
  critical?: boolean;
  hasCrds?: boolean;
  inBundle?: boolean;
  lastCause: string;
  name: string;
  namespace: string | null;
  nextDriftCheck: string | null;
  package: string | null;
  reasons?: string[];
  requirements: unknown;
  schedules: Schedule[];
  state: string;
  unmet: UnmetRequirement[];
  version: string | null;
  waitsFor?: string[];
  weight?: number;
}

/** A plan as `barbless plan -o json` prints it, with what its confirmation covers. Only some of its fields are listed here. */
export interface ScopedReview {
  /** The attachments that are removed, added or changed, each after `- `, `+ ` or `~ `. */
  attachmentChanges?: string[];
  /** Each attachment with its permissions. Only a release in a cluster has them. */
  attachments?: string[];
  /** The Secrets in which the release keeps its own state while the plan runs, each as `Secret/NAME`. */
  bookkeeping?: string[];
  /** The keys of Secrets that get another value or are removed, each as `Secret/NAME: KEY`. */
  changedSecretKeys?: string[];
  /** The PVCs, Namespaces and CRDs that are deleted, the CRDs that lose fields, and the passwords that are generated again. */
  deletedData?: string[];
  /** The permissions that the last revision did not request. */
  newPermissions?: string[];
  objectChanges: unknown;
  /** The permissions that the package gets, in words. Only a release in a cluster has them. */
  permissions?: string[];
  /** The package version of the last revision, if the plan has another one. */
  previousVersion?: string;
  /** The revisions whose records are deleted. */
  prunedRevisions?: number[];
  scope: unknown;
}

/** The cluster that the web UI is connected to. */
export interface SessionInfo {
  cluster: string;
  context: string | null;
  dev: boolean;
  /** The flags with which a command reaches the same cluster and operator. */
  flags: string;
  namespace: string;
  version: string;
}

/** One Kubernetes binding. It has either `notSynchronised`, or `objects`, `count` and `bytes`. */
export interface Snapshot {
  apiVersion: string;
  binding: string;
  bytes?: number;
  count?: number;
  hook: string;
  kind: string;
  notSynchronised?: string;
  objects?: SnapshotObject[];
}

export interface SnapshotObject {
  name: string;
  namespace: string;
  /** Null unless the binding keeps whole objects. */
  object: unknown;
  projection: unknown;
}

export interface SnapshotProjection {
  name: string;
  namespace: string;
  projection: unknown;
}

/** Has either `notSynchronised` or all other fields. */
export interface SnapshotSummary {
  bytes?: number;
  notSynchronised?: string;
  objects?: number;
  sha256?: string;
}

/** One Application or Module. It has no settings: only the operator knows which of them are secret. */
export interface Status {
  actions?: RecentAction[];
  blockedBy: BlockedBy | null;
  conditions: Condition[] | null;
  created: string;
  currentVersion: string | null;
  deleted: string | null;
  deletionStep: string | null;
  finalizers: string[] | null;
  generation: number;
  health: ApplicationHealth | null;
  lastRun: RecentRun | null;
  maintenance: string | null;
  message: string | null;
  name: string;
  /** Null for a module. */
  namespace: string | null;
  observedGeneration: number | null;
  operator: OperatorStatus;
  outputs?: Record<string, string>;
  package: string | null;
  /** What waits for approval: `permissions` or `deletion`. */
  pending: string | null;
  pendingApproval: unknown;
  pendingDeletion: PendingDeletion | null;
  ready: boolean;
  recentRuns: RecentRun[] | null;
  repository: string | null;
  /** Whether a rollback holds, so that `version` is not being installed. */
  rolledBack?: boolean;
  runningHelmHooks?: string[];
  skipDeleteHooks: boolean;
  skippedHooks: string[];
  /** The name of a release that was installed without an operator, and so has no Application. */
  standaloneRelease?: string;
  state: string;
  suspensionStep: string | null;
  tip: string | null;
  tracking: Tracking | null;
  update: UpdateStatus | null;
  urls: Url[] | null;
  version: string | null;
}

/** A step other than a hook run, such as loading, rendering or applying. */
export interface Step {
  failed: boolean;
  ms: number;
  outcome: string;
  started: string;
  what: string;
}

export interface Suggestion {
  command: string;
  purpose: string;
}

export interface Task {
  detail: string;
  error: TaskError | null;
  failures: number;
  hook: string | null;
  name: string;
  retryInSeconds: number | null;
  state: string;
}

export interface TaskError {
  hint?: string;
  message: string;
  reason: string;
  retryAfterMs?: number;
}

/** `status.tracking` of the object. */
export interface Tracking {
  completed: number;
  remaining: number;
}

/** The view `tree`. */
export interface Tree {
  application: ApplicationRow;
  notes: string[];
  objects: TreeObject[];
}

export interface TreeObject {
  children: TreeObject[];
  /** The failing container of a Pod. */
  container?: ContainerProblem;
  created: string | null;
  group: string;
  /** Null for a kind without a check. */
  health: Health | null;
  kind: string;
  name: string;
  namespace?: string;
  /** Empty if the object is missing. */
  uid: string;
  version: string;
}

/** Why a hook ran. Exactly one field is present. */
export interface Trigger {
  action?: TriggerAction;
  events?: TriggerEvent[];
  lifecycle?: string;
  review?: TriggerReview;
  schedule?: string;
  synchronization?: string[];
}

export interface TriggerAction {
  id: string;
  name: string;
  parameters: unknown;
  user: string;
}

/** It has no contents of the object, which may be secret. */
export interface TriggerEvent {
  binding: string;
  event: string;
  name: string;
  namespace: string;
}

export interface TriggerReview {
  binding: string;
  kind: string;
  request: unknown;
}

export interface UnmetRequirement {
  actual: string;
  reason: string;
  required: string;
  subject: string;
}

/** `status.update` of the object. */
export interface UpdateStatus {
  message?: string;
  reason?: string;
}

/** A URL of an application. */
export interface Url {
  /** What the URL serves. */
  description: string;
  /** The URL. */
  url: string;
}

export interface Usage {
  cpuUs: number;
  hostCalls: number;
  memoryBytes: number;
  wallUs: number;
}

export interface ValueDiff {
  after?: unknown;
  before?: unknown;
  pointer: string;
}

/** The hook that set a value. */
export interface ValueOrigin {
  hook: string;
  pointer: string;
}

/** Has either `set` and `value`, or `remove`. */
export interface ValuesChange {
  remove?: string;
  set?: string;
  value?: unknown;
}
