/** Write hooks for Barbless in JavaScript or TypeScript. */

import type { HookError } from "./contract/barbless-hooks-types.js";

/** Data whose shape is not checked. Pass a type argument to have it checked. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- scripts read the fields of arbitrary objects
export type Untyped = any;

export interface KubernetesObject {
  apiVersion: string;
  kind: string;
  metadata: { name: string; namespace?: string; [field: string]: Untyped };
  [field: string]: Untyped;
}

/** Selects rendered objects, as the target of a patch does. The first five are regular expressions for the whole text. */
export interface Target {
  group?: string;
  version?: string;
  /** If it names `CustomResourceDefinition`, the objects in `crds/` are selected too. */
  kind?: string;
  name?: string;
  namespace?: string;
  /** As in kubectl, such as `app=web,tier in (a,b)`. */
  labelSelector?: string;
  annotationSelector?: string;
}

/** An object to read, patch or delete. Without a namespace, it is in that of the application. */
export interface ObjectRef {
  apiVersion: string;
  kind: string;
  name: string;
  namespace?: string;
}

export interface LabelSelector {
  matchLabels?: Record<string, string>;
  matchExpressions?: { key: string; operator: "In" | "NotIn" | "Exists" | "DoesNotExist"; values?: string[] }[];
}

interface Queued {
  name: string;
  queue?: string;
  allowFailure?: boolean;
  group?: string;
  includeSnapshotsFrom?: string[];
}

export interface KubernetesBinding extends Queued {
  apiVersion: string;
  kind: string;
  nameSelector?: { matchNames: string[] };
  labelSelector?: LabelSelector;
  namespace?: { nameSelector?: { matchNames: string[] }; labelSelector?: LabelSelector };
  fieldSelector?: { matchExpressions: { field: string; operator: "Equals" | "NotEquals"; value: string }[] };
  jqFilter?: string;
  keepFullObjectsInMemory?: boolean;
  waitForSynchronization?: boolean;
  executeHookOnEvent?: ("Added" | "Modified" | "Deleted")[];
  executeHookOnSynchronization?: boolean;
  /** Makes the hook a controller, which runs for one of these objects at a time. */
  forEach?: boolean;
  /** With `forEach`: Barbless keeps it on each object, and removes it when a run with `metadata.deletionTimestamp` succeeds. */
  finalizer?: string;
  /** The snapshot has only what the object of the run owns, and a change runs the hook for the owner. */
  owned?: boolean;
}

export interface AdmissionBinding {
  /** A DNS name of at least three labels. */
  name: string;
  rules: { apiGroups: string[]; apiVersions: string[]; resources: string[]; operations: string[]; scope?: string }[];
  failurePolicy?: "Fail" | "Ignore";
  timeoutSeconds?: number;
  labelSelector?: LabelSelector;
  namespace?: { labelSelector: LabelSelector };
  matchConditions?: { name: string; expression: string }[];
}

export interface ConversionBinding {
  name: string;
  crdName: string;
  conversions: { fromVersion: string; toVersion: string }[];
}

/** An action for `barbless run`. */
export interface ActionBinding {
  /** A DNS label. */
  name: string;
  description?: string;
  /** The OpenAPI schema of an object with the parameters. */
  parameters?: object;
}

/** The application or module. A module has no namespace here. */
export interface Instance {
  name: string;
  namespace?: string;
}

type Stage =
  | "onStartup" | "beforeHelm" | "afterRender" | "beforeApply" | "afterHelm" | "onFailure"
  | "beforeDeleteHelm" | "afterDeleteHelm" | "beforeAll" | "afterAll";

/** What triggers a hook, in the format of shell-operator. The number of a stage is the hook's order in it. */
export interface Bindings<Settings = Record<string, Untyped>> extends Partial<Record<Stage, number>> {
  schedule?: (Queued & { crontab: string })[];
  kubernetes?: KubernetesBinding[];
  /** Returns further bindings, and is called again when the settings change. It throws to reject the settings. */
  fromSettings?(input: { settings: Settings; instance: Instance }): Pick<Bindings, "schedule" | "kubernetes">;
  actions?: ActionBinding[];
  /** Runs after each apply and periodically. While the hook throws, the application is not ready. */
  readiness?: { periodSeconds?: number };
  /** Webhooks are for modules only. The hook responds through `ctx.review`. */
  kubernetesValidating?: AdmissionBinding[];
  kubernetesMutating?: AdmissionBinding[];
  kubernetesCustomResourceConversion?: ConversionBinding[];
  /** The rate limit for schedules and events. */
  settings?: { executionMinInterval: string; executionBurst: number };
}

export interface PatchOptions {
  subresource?: "status" | "scale";
  ignoreMissingObject?: boolean;
  /** Apply the operation even if the hook then throws. */
  ignoreHookError?: boolean;
}

export interface ApplyOptions extends PatchOptions {
  /** Takes the fields of other managers instead of failing. It needs the verb `patch` too. */
  force?: boolean;
  /** A field manager in place of the hook's own. Applies that name the same one share their fields. */
  fieldManager?: string;
}

/** Why a run has failed. */
export interface RunFailure {
  /** A reason code of the API server or of Barbless, such as `Invalid` or `Conflict`. */
  reason: string;
  message: string;
  /** The operation that was refused, such as `apply Service shop/web`. */
  operation?: string;
}

/** Operations are applied in order after the hook has returned, if the grant allows all of them. In `afterRender`, they edit the rendered objects. */
export interface Patches {
  /** Fails if the object exists. */
  create(object: KubernetesObject): void;
  createIfNotExists(object: KubernetesObject): void;
  /** Replaces the whole object. */
  createOrUpdate(object: KubernetesObject): void;
  /** Server-side apply. */
  apply(object: KubernetesObject, options?: ApplyOptions): void;
  mergePatch(target: ObjectRef | KubernetesObject, patch: object, options?: PatchOptions): void;
  jsonPatch(target: ObjectRef | KubernetesObject, patch: { op: string; path: string; value?: unknown; from?: string }[], options?: PatchOptions): void;
  jqPatch(target: ObjectRef | KubernetesObject, program: string, options?: PatchOptions): void;
  /** A missing object is no error. The default propagation is `Background`. */
  delete(target: ObjectRef | KubernetesObject, options?: { propagation?: "Background" | "Foreground" | "Orphan"; ignoreHookError?: boolean }): void;
}

export type Labels = Record<string, string>;

/** A change that triggered the run. */
export interface ChangeEvent<T = KubernetesObject> {
  binding: string;
  type: "Added" | "Modified" | "Deleted";
  /** Of the object. They are always set outside unit tests; the namespace is empty for a cluster-scoped object. */
  namespace?: string;
  name?: string;
  /** The result of the binding's jqFilter or, without one, the object. */
  object: T;
}

/** The field `request` of an AdmissionReview or a ConversionReview. */
export interface ReviewRequest<T = KubernetesObject> {
  operation?: string;
  object?: T;
  oldObject?: T;
  objects?: T[];
  desiredAPIVersion?: string;
  [field: string]: unknown;
}

/** Only for the run of a webhook binding, which must respond exactly once. */
export interface Review {
  request<T = KubernetesObject>(): ReviewRequest<T>;
  /** A mutating binding passes the whole object as it should be. */
  allow(response?: { warnings?: string[]; object?: object }): void;
  deny(reason: string): void;
  /** The objects of a conversion in the desired version, in the same order. */
  converted(objects: object[]): void;
}

/** The last change of an application's version or settings. */
export interface Release<Settings = object> {
  action: "Install" | "Upgrade" | "Rollback";
  /** Whether its objects have been applied. Hooks also run again after that. */
  applied: boolean;
  previousVersion: string | null;
  /** Without the sensitive ones. */
  previousSettings: Partial<Settings> | null;
}

/** The revision that is about to be made. */
export interface Plan {
  action: Release["action"];
  revision: number;
  /** The version of the package that its objects are of. */
  version: string;
  /** The objects that differ from those of the release, without Helm hooks and the CRDs of `crds/`. */
  changes: (ObjectRef & { change: "Create" | "Update" | "Delete" })[];
}

/** A revision that has failed. */
export interface RevisionFailure {
  revision: number;
  version: string;
  reason: string;
  message: string;
}

/** One request for an action. */
export interface ActionCall<Parameters = Record<string, Untyped>> {
  name: string;
  /** Unique to the request, and the same after `notYet`. It is valid in the name of an object. */
  id: string;
  user: string;
  /** With the defaults of the schema. */
  parameters: Parameters;
}

/** A change of an application, a request for an action, or one time of a schedule. */
export interface Task {
  /** The same after `notYet`, a retry and a restart of the operator. It is valid in the name of an object. */
  id: string;
  startTime: Date;
}

/** The argument of a hook. */
export interface Context<Settings = Record<string, Untyped>> {
  /** The kind of trigger. */
  trigger: Stage | "schedule" | "readiness" | "action" | "synchronization" | "events" | "validating" | "mutating" | "conversion";
  /** 1 for the first attempt. */
  attempt: number;
  /** No operation will be applied. */
  dryRun: boolean;
  /** For an attachment, the package that it is attached to. */
  package: { name: string; version: string };
  /** The name of the binding or stage that triggered the run. */
  binding: string;
  instance: Instance;
  settings: Settings;
  /** The values of the chart and its subcharts. Paths are JSON pointers, such as `/image/tag`. A run reads what it has set. */
  readonly values: {
    get<T = Untyped>(pointer: string): T | undefined;
    /** The default or setting, without anything that hooks have set. */
    base<T = Untyped>(pointer: string): T | undefined;
    set(pointer: string, value: unknown): void;
    remove(pointer: string): void;
  };
  /** The results of the binding's jqFilter or, without one, the objects. */
  snapshot<T = Untyped>(binding: string): T[];
  /** Empty unless a kubernetes binding without a group triggered the run. */
  events<T = Untyped>(): ChangeEvent<T>[];
  /** The object that a binding with `forEach` runs the hook for. */
  object<T = KubernetesObject>(): T;
  /** Why the previous run for that object has failed. */
  lastFailure(): RunFailure | undefined;
  /** Whether the application is being deleted. */
  isApplicationDeleting(): boolean;
  /**
   * In an `afterRender` run, calls `change` for each selected object, and keeps what it changes. A string is a `kind`.
   * It throws if nothing matches, unless `optional` is set. `ctx.patches.delete(object)` drops an object.
   */
  edit<T = KubernetesObject>(target: string | Target, change: (object: T) => unknown, options?: { optional?: boolean }): void;
  /** Copies of the rendered objects, Helm hooks included, in `afterRender` and `beforeApply`. */
  rendered<T = KubernetesObject>(): T[];
  /** In an `onStartup`, `beforeHelm`, `beforeApply` or `afterHelm` run of an application. */
  release(): Release<Settings>;
  /** In a `beforeApply` run. */
  plan(): Plan;
  /** In an `onFailure` run. */
  failure(): RevisionFailure;
  /** In the run of an action. */
  action<Parameters = Record<string, Untyped>>(): ActionCall<Parameters>;
  /** In a lifecycle, action or schedule run of an application, except `afterRender`. */
  task(): Task;
  /**
   * Runs a Job once for this task, whose ID is appended to its name. Returns true once it has succeeded, and throws if it has
   * failed. Until then it calls `notYet` and returns false. It needs `watch` and `create` on Jobs.
   */
  runJob(job: KubernetesObject): boolean;
  /** Sets an entry of `status.outputs`, which appears when the release has been applied. `null` removes it. */
  setOutput(name: string, value: string | null): void;
  /** Ends the run with "not yet" when the hook returns. Its operations are applied, and it runs again after the delay. */
  notYet(reason: string, delaySeconds?: number): void;
  review: Review;
  patches: Patches;
  /** The series of a group stay until a run expires the group, or writes to the group without them. */
  metrics: Record<"add" | "set" | "observe", (name: string, value: number, labels?: Labels, group?: string) => void> & {
    expire(group: string): void;
  };
  log: Record<"debug" | "info" | "warn" | "error", (message: string, fields?: Record<string, unknown>) => void>;
}

export type Handler<Settings> = (context: Context<Settings>) => void | Promise<void>;

/** @internal */
export const hooks: { name: string; bindings: Bindings<never>; handler: Handler<never> }[] = [];

/** Registers a hook. Call it at the top level. */
export function hook<Settings = Record<string, Untyped>>(name: string, bindings: Bindings<Settings> | Omit<Bindings, "fromSettings">, handler: Handler<Settings>): void {
  hooks.push({ name, bindings, handler });
}

/** What a script may do in the cluster. `watch` covers all reads, and `apply` the edits of rendered objects. */
export interface Permission {
  /** `""` is the core group. */
  apiGroups: string[];
  kinds: string[];
  verbs: ("watch" | "create" | "apply" | "patch" | "delete" | "use")[];
  names?: string[];
  /** Default: that of the application. */
  namespaces?: string[];
  /** For cluster-scoped kinds. */
  cluster?: boolean;
}

/** Where a script may send HTTP requests, such as `api.example.com`, `*.example.com` or `example.com:8443`. */
export interface HttpPermission {
  httpHosts: string[];
}

/** @internal */
export const permissionRequests: (Permission | HttpPermission)[][] = [];

/** For an attached script. Barbless reads the call before the script runs, so it must start a line and have a literal list. */
export function requestPermissions(permissions: (Permission | HttpPermission)[]): void {
  permissionRequests.push(permissions);
}

/** Throws to reject the settings. It can return warnings. */
export type SettingsCheck<Settings> = (settings: Settings) => Warnings | Promise<Warnings>;
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type -- most checks return nothing
type Warnings = string[] | void;

/** @internal */
export const settingsChecks: SettingsCheck<never>[] = [];

/** Registers a check that runs before settings are used. Call it at the top level. */
export function checkSettings<Settings = Record<string, Untyped>>(check: SettingsCheck<Settings>): void {
  settingsChecks.push(check);
}

/** A failed call to the host. The `code` of a request is `forbidden`, `kind-not-served`, `denied` or `failed`. */
export class RequestError extends Error {
  override name = "RequestError";
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }

  /** @internal */
  static around<T>(call: () => T): T {
    try {
      return call();
    } catch (error) {
      const { payload } = error as { payload?: { tag: string; val: string } | HookError };
      if (!payload) throw error;
      if ("tag" in payload) throw new RequestError(payload.tag, payload.val);
      throw new RequestError(payload.code, payload.message + (payload.hint ? `; ${payload.hint}` : ""));
    }
  }
}
