// The types of Barbless's JavaScript SDK. `barbless types` writes this file; do not edit it.

declare function atob(text: string): string;
declare function btoa(text: string): string;
declare function queueMicrotask(callback: () => void): void;
declare class DOMException extends Error {
  constructor(message?: string, name?: string);
  readonly code: number;
}
declare namespace Intl {
  type NotAvailableInHooks = Record<never, never>;
  interface CollatorConstructor {
    /** @deprecated Hooks do not have Intl. */
    new (...args: unknown[]): NotAvailableInHooks;
    /** @deprecated Hooks do not have Intl. */
    (...args: unknown[]): NotAvailableInHooks;
  }
  interface DateTimeFormatConstructor {
    /** @deprecated Hooks do not have Intl. */
    new (...args: unknown[]): NotAvailableInHooks;
    /** @deprecated Hooks do not have Intl. */
    (...args: unknown[]): NotAvailableInHooks;
  }
  interface NumberFormatConstructor {
    /** @deprecated Hooks do not have Intl. */
    new (...args: unknown[]): NotAvailableInHooks;
    /** @deprecated Hooks do not have Intl. */
    (...args: unknown[]): NotAvailableInHooks;
  }
  interface PluralRulesConstructor {
    /** @deprecated Hooks do not have Intl. */
    new (...args: unknown[]): NotAvailableInHooks;
    /** @deprecated Hooks do not have Intl. */
    (...args: unknown[]): NotAvailableInHooks;
  }
}
declare const AbortController: typeof import("barbless:quickjs/runtime/globals").AbortController;
type AbortController = import("barbless:quickjs/runtime/globals").AbortController;
declare const AbortSignal: typeof import("barbless:quickjs/runtime/globals").AbortSignal;
type AbortSignal = import("barbless:quickjs/runtime/globals").AbortSignal;
declare const structuredClone: typeof import("barbless:quickjs/runtime/globals").structuredClone;
declare const console: typeof import("barbless:quickjs/runtime/globals").console;
declare const crypto: typeof import("barbless:quickjs/runtime/globals").crypto;
declare const TextDecoder: typeof import("barbless:quickjs/runtime/globals").TextDecoder;
type TextDecoder = import("barbless:quickjs/runtime/globals").TextDecoder;
declare const TextEncoder: typeof import("barbless:quickjs/runtime/globals").TextEncoder;
type TextEncoder = import("barbless:quickjs/runtime/globals").TextEncoder;
declare const Request: typeof import("barbless:quickjs/runtime/globals").Request;
type Request = import("barbless:quickjs/runtime/globals").Request;
declare const Response: typeof import("barbless:quickjs/runtime/globals").Response;
type Response = import("barbless:quickjs/runtime/globals").Response;
declare const fetch: typeof import("barbless:quickjs/runtime/globals").fetch;
declare const Headers: typeof import("barbless:quickjs/runtime/globals").Headers;
type Headers = import("barbless:quickjs/runtime/globals").Headers;
declare const clearImmediate: typeof import("barbless:quickjs/runtime/globals").clearImmediate;
declare const clearInterval: typeof import("barbless:quickjs/runtime/globals").clearInterval;
declare const clearTimeout: typeof import("barbless:quickjs/runtime/globals").clearTimeout;
declare const setImmediate: typeof import("barbless:quickjs/runtime/globals").setImmediate;
declare const setInterval: typeof import("barbless:quickjs/runtime/globals").setInterval;
declare const setTimeout: typeof import("barbless:quickjs/runtime/globals").setTimeout;
declare const URL: typeof import("barbless:quickjs/runtime/globals").URL;
type URL = import("barbless:quickjs/runtime/globals").URL;
declare const URLSearchParams: typeof import("barbless:quickjs/runtime/globals").URLSearchParams;
type URLSearchParams = import("barbless:quickjs/runtime/globals").URLSearchParams;
declare const navigator: typeof import("barbless:quickjs/runtime/globals").navigator;
declare const performance: typeof import("barbless:quickjs/runtime/globals").performance;

declare module "barbless" {
  /** Write hooks for Barbless in JavaScript or TypeScript. */
  /** Data whose shape is not checked. Pass a type argument to have it checked. */
  export type Untyped = any;
  export interface KubernetesObject {
    apiVersion: string;
    kind: string;
    metadata: {
      name: string;
      namespace?: string;
      [field: string]: Untyped;
    };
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
    matchExpressions?: {
      key: string;
      operator: "In" | "NotIn" | "Exists" | "DoesNotExist";
      values?: string[];
    }[];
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
    nameSelector?: {
      matchNames: string[];
    };
    labelSelector?: LabelSelector;
    namespace?: {
      nameSelector?: {
        matchNames: string[];
      };
      labelSelector?: LabelSelector;
    };
    fieldSelector?: {
      matchExpressions: {
        field: string;
        operator: "Equals" | "NotEquals";
        value: string;
      }[];
    };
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
    rules: {
      apiGroups: string[];
      apiVersions: string[];
      resources: string[];
      operations: string[];
      scope?: string;
    }[];
    failurePolicy?: "Fail" | "Ignore";
    timeoutSeconds?: number;
    labelSelector?: LabelSelector;
    namespace?: {
      labelSelector: LabelSelector;
    };
    matchConditions?: {
      name: string;
      expression: string;
    }[];
  }
  export interface ConversionBinding {
    name: string;
    crdName: string;
    conversions: {
      fromVersion: string;
      toVersion: string;
    }[];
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
  type Stage = "onStartup" | "beforeHelm" | "afterRender" | "beforeApply" | "afterHelm" | "onFailure" | "beforeDeleteHelm" | "afterDeleteHelm" | "beforeAll" | "afterAll";
  /** What triggers a hook, in the format of shell-operator. The number of a stage is the hook's order in it. */
  export interface Bindings<Settings = Record<string, Untyped>> extends Partial<Record<Stage, number>> {
    schedule?: (Queued & {
      crontab: string;
    })[];
    kubernetes?: KubernetesBinding[];
    /** Returns further bindings, and is called again when the settings change. It throws to reject the settings. */
    fromSettings?(input: {
      settings: Settings;
      instance: Instance;
    }): Pick<Bindings, "schedule" | "kubernetes">;
    actions?: ActionBinding[];
    /** Runs after each apply and periodically. While the hook throws, the application is not ready. */
    readiness?: {
      periodSeconds?: number;
    };
    /** Webhooks are for modules only. The hook responds through `ctx.review`. */
    kubernetesValidating?: AdmissionBinding[];
    kubernetesMutating?: AdmissionBinding[];
    kubernetesCustomResourceConversion?: ConversionBinding[];
    /** The rate limit for schedules and events. */
    settings?: {
      executionMinInterval: string;
      executionBurst: number;
    };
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
    jsonPatch(target: ObjectRef | KubernetesObject, patch: {
      op: string;
      path: string;
      value?: unknown;
      from?: string;
    }[], options?: PatchOptions): void;
    jqPatch(target: ObjectRef | KubernetesObject, program: string, options?: PatchOptions): void;
    /** A missing object is no error. The default propagation is `Background`. */
    delete(target: ObjectRef | KubernetesObject, options?: {
      propagation?: "Background" | "Foreground" | "Orphan";
      ignoreHookError?: boolean;
    }): void;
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
    allow(response?: {
      warnings?: string[];
      object?: object;
    }): void;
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
    changes: (ObjectRef & {
      change: "Create" | "Update" | "Delete";
    })[];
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
    package: {
      name: string;
      version: string;
    };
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
    edit<T = KubernetesObject>(target: string | Target, change: (object: T) => unknown, options?: {
      optional?: boolean;
    }): void;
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
  /** Registers a hook. Call it at the top level. */
  export function hook<Settings = Record<string, Untyped>>(name: string, bindings: Bindings<Settings> | Omit<Bindings, "fromSettings">, handler: Handler<Settings>): void;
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
  /** For an attached script. Barbless reads the call before the script runs, so it must start a line and have a literal list. */
  export function requestPermissions(permissions: (Permission | HttpPermission)[]): void;
  /** Throws to reject the settings. It can return warnings. */
  export type SettingsCheck<Settings> = (settings: Settings) => Warnings | Promise<Warnings>;
  type Warnings = string[] | void;
  /** Registers a check that runs before settings are used. Call it at the top level. */
  export function checkSettings<Settings = Record<string, Untyped>>(check: SettingsCheck<Settings>): void;
  /** A failed call to the host. The `code` of a request is `forbidden`, `kind-not-served`, `denied` or `failed`. */
  export class RequestError extends Error {
    name: string;
    readonly code: string;
    constructor(code: string, message: string);
  }
  export {};
}

declare module "barbless/base64" {
  /** Base64, as in the `data` of a Secret. Text is UTF-8. */
  export function encode(data: string | Uint8Array): string;
  /** Throws unless the result is UTF-8. */
  export function decode(text: string): string;
  export function decodeBytes(text: string): Uint8Array;
}

declare module "barbless/certificates" {
  /** Issues and renews certificates with ECDSA P-256 keys. Keep the result in the values, and pass it to the next run. */
  import type * as contract from "barbless:typescript/sdk/contract/barbless-hooks-certificates";
  export type KeyPair = contract.KeyPair;
  export type Issued = contract.Issued;
  export interface Spec {
    commonName: string;
    dnsNames?: string[];
    ipAddresses?: string[];
    /** Default: 365 days. */
    lifetimeSeconds?: number;
    /** Default: 3650 days. */
    caLifetimeSeconds?: number;
    /** How long before its end a certificate is replaced. Default: 30 days. */
    renewBeforeSeconds?: number;
  }
  /** Returns `existing` if it is still good, and otherwise creates or renews the CA and the leaf as needed. */
  export function ensure(existing: Issued | undefined, spec: Spec): Issued;
  /** Returns `existing` if it is still good, and otherwise a new leaf that `ca` signed. Never renews the CA. */
  export function ensureLeaf(ca: KeyPair, existing: KeyPair | undefined, spec: Spec): KeyPair;
}

declare module "barbless/cluster" {
  /** Reads objects during a run, except in `afterRender`. It needs the verb `watch` for the kind, and a package needs the interface `cluster`. */
  import { type KubernetesObject, type ObjectRef } from "barbless";
  export interface ListOptions {
    /** Default: that of an application, and all namespaces for a module. */
    namespace?: string;
    /** As in kubectl, such as `app=web`. */
    labelSelector?: string;
    fieldSelector?: string;
  }
  /** Returns `undefined` if the object does not exist. */
  export function get<T = KubernetesObject>(target: ObjectRef): T | undefined;
  export function list<T = KubernetesObject>(query: {
    apiVersion: string;
    kind: string;
  } & ListOptions): T[];
  export function list<T = KubernetesObject>(apiVersion: string, kind: string, options?: ListOptions): T[];
}

declare module "barbless/hash" {
  /** Hashes and HMAC, from the library `@noble/hashes`. Text is UTF-8. */
  export type Algorithm = "md5" | "sha1" | "sha256" | "sha384" | "sha512";
  /** The default is `hex`. */
  export type Encoding = "hex" | "base64";
  export function hash(algorithm: Algorithm, data: string | Uint8Array, encoding?: Encoding): string;
  /** In hexadecimal, as Helm's `sha256sum`. */
  export function sha256(data: string | Uint8Array): string;
  export function hmac(algorithm: Algorithm, key: string | Uint8Array, data: string | Uint8Array, encoding?: Encoding): string;
}

declare module "barbless/http" {
  /** Sends HTTP requests. The grant must name the interface `http`, and both it and package.yaml must list the host. */
  export interface RequestOptions {
    method?: string;
    headers?: Record<string, string>;
    body?: string;
    timeoutMs?: number;
  }
  export interface Response {
    status: number;
    /** The names are in lower case. */
    headers: Record<string, string>;
    body: Uint8Array;
    text(): string;
  }
  /** Returns a response with any status. Redirects are not followed. */
  export function send(url: string, { method, headers, body, timeoutMs }?: RequestOptions): Response;
}

declare module "barbless/password-hashes" {
  /** bcrypt password hashes. */
  /** Returns `existing` if it is a hash of `password`, and otherwise a new hash. */
  export function ensure(existing: string | undefined, password: string): string;
  export function verify(password: string, hash: string): boolean;
}

declare module "barbless/quantity" {
  /** Kubernetes quantities, such as `500m` or `1.5Gi`. Results are exact, and in the form that the API server stores. */
  export type Quantity = string | number;
  /** In the base unit: `0.5` for `500m`, and `1024` for `1Ki`. */
  export function toNumber(quantity: Quantity): number;
  /** Negative if `a` is less, so it suits `sort`. */
  export function compare(a: Quantity, b: Quantity): number;
  export function add(a: Quantity, b: Quantity): string;
  export function subtract(a: Quantity, b: Quantity): string;
  /** Rounds up, to a whole number for a binary suffix such as `Mi`, and otherwise to a thousandth. */
  export function multiply(quantity: Quantity, factor: number): string;
}

declare module "barbless/semver" {
  /** Semantic versions, from the library `semver`. A leading `v` is allowed. An invalid version or range throws. */
  export interface Version {
    major: number;
    minor: number;
    patch: number;
    prerelease: (string | number)[];
    build: string[];
  }
  export function isValid(version: string): boolean;
  export function parse(version: string): Version;
  /** Negative if `a` is older, so it suits `sort`. */
  export function compare(a: string, b: string): number;
  /** The range has the syntax of npm, such as `>=1.2 <2`. A version such as `1.30.2-eks` needs `includePrerelease`. */
  export function satisfies(version: string, range: string, options?: {
    includePrerelease?: boolean;
  }): boolean;
}

declare module "barbless/testing" {
  /** Runs hooks in a unit test, for example with Vitest. Grants and schemas are not checked; `barbless test` does that. */
  import { type Tree } from "barbless:typescript/sdk/context";
  import type { ActionCall, ChangeEvent, Context, KubernetesObject, Plan, Release, ReviewRequest, RevisionFailure, RunFailure, Task, Untyped } from "barbless";
  export interface TestRequest {
    method: string;
    url: string;
    headers: Record<string, string>;
    body: string;
  }
  export interface TestInput<Settings = object> extends Partial<Pick<Context<Settings>, "trigger" | "attempt" | "dryRun" | "package">> {
    binding?: string;
    /** Default: the application `test` in the namespace `default`. */
    instance?: Context<Settings>["instance"];
    settings?: Settings;
    values?: object;
    /** The values without what hooks have set. Default: `values`. */
    baseValues?: object;
    /** The default ID is that of the action, or `test`. */
    task?: Partial<Task>;
    /** For each binding, the results of its jqFilter or, without one, the objects. */
    snapshots?: Record<string, unknown[]>;
    events?: ChangeEvent<unknown>[];
    /** Makes it the run of a controller for this object. */
    object?: KubernetesObject;
    lastFailure?: RunFailure;
    isApplicationDeleting?: boolean;
    /** The objects of an `afterRender` run. */
    rendered?: KubernetesObject[];
    /** Default: an installation that has not been applied. */
    release?: Partial<Release<Settings>>;
    /** Makes it a `beforeApply` run. The defaults are those of an installation without objects. */
    plan?: Partial<Plan>;
    /** Makes it an `onFailure` run. */
    failure?: Partial<RevisionFailure>;
    /** Makes it the run of an action. The default ID and user are `test`. */
    action?: Partial<ActionCall<object>>;
    /** The request of a webhook. */
    review?: ReviewRequest<unknown>;
    /** The objects that `barbless/cluster` and `ctx.runJob` find. */
    cluster?: KubernetesObject[];
    /** Responds to `barbless/http`, and in `runHook` also to `fetch`. Without it, each request fails. */
    http?(request: TestRequest): {
      status?: number;
      headers?: Record<string, string>;
      body?: string;
    };
  }
  export interface TestResult {
    /** The values after the run. */
    values: Tree;
    /** For example `{ operation: "Create", object }` or `{ operation: "MergePatch", kind, name, mergePatch }`. */
    operations: Record<string, Untyped>[];
    metrics: object[];
    logs: {
      level: string;
      message: string;
      fields: Record<string, string>;
    }[];
    requests: TestRequest[];
    /** The response of a webhook. */
    answer?: {
      allowed: boolean;
      message?: string;
      warnings?: string[];
      object?: unknown;
    } | {
      converted: unknown[];
    };
  }
  /**
   * A context for a function that takes one. `result` shows what has been done with it.
   *
   * Certificates and password hashes are placeholder texts, and an existing certificate is never renewed. The modules of
   * the SDK use the latest context, so do not run the tests of one file concurrently.
   */
  export function testContext<Settings = Tree>(input?: TestInput<Settings>): {
    ctx: Context<Settings>;
    result: TestResult;
  };
  /** Runs the registered hook of this name, and throws what it throws. Import the file that registers it first. */
  export function runHook<Settings = Tree>(name: string, input?: TestInput<Settings>): Promise<TestResult>;
  /** Runs the registered settings checks. Returns their warnings, and throws what they throw. */
  export function runSettingsChecks(settings: object): Promise<string[]>;
}

declare module "barbless/yaml" {
  /** YAML, from the library `yaml`. It reads version 1.2 with merge keys, and writes what version 1.1 reads the same way. */
  import type { Untyped } from "barbless";
  export function parse<T = Untyped>(text: string): T;
  /** The documents that are not empty. */
  export function parseAll<T = Untyped>(text: string): T[];
  export function stringify(value: unknown): string;
  /** Calls `change` with the parsed text, and returns the new text. Comments and the spelling of untouched values stay. */
  export function edit<T = Untyped>(text: string, change: (value: T) => unknown): string;
}

declare module "barbless:quickjs/runtime/globals" {
  /** The globals that the runtime adds to those of QuickJS. `barbless.d.ts` declares these exports as globals. */
  export { AbortController, AbortSignal } from "barbless:quickjs/runtime/abort";
  export { structuredClone } from "barbless:quickjs/runtime/clone";
  export { console } from "barbless:quickjs/runtime/console";
  export { crypto } from "barbless:quickjs/runtime/crypto";
  export { TextDecoder, TextEncoder } from "barbless:quickjs/runtime/encoding";
  export { Request, Response, fetch } from "barbless:quickjs/runtime/fetch";
  export { Headers } from "barbless:quickjs/runtime/headers";
  export { clearImmediate, clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from "barbless:quickjs/runtime/timers";
  export { URL, URLSearchParams } from "barbless:quickjs/runtime/url";
  /** Libraries for browsers read it without a test. The HTML standard fixes the value of `appName`. */
  export const navigator: {
    appName: string;
    userAgent: string;
  };
  export const performance: {
    timeOrigin: number;
    now: () => number;
  };
}

declare module "barbless:typescript/sdk/contract/barbless-hooks-certificates" {
  /** @module Interface barbless:hooks/certificates@0.2.2 **/
  /**
   * Returns `existing` if it is still good, and otherwise creates or renews what is needed.
   *
   * @throws {HookError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
   */
  export function ensure(existing: Issued | undefined, spec: Spec): Issued;
  /**
   * Returns `existing` if it is still good, and otherwise a new leaf that `ca` signed. Never renews the CA.
   *
   * @throws {HookError} To return the error of the result, throw it, or an `Error` that has it as its `payload`.
   */
  export function ensureLeaf(ca: KeyPair, existing: KeyPair | undefined, spec: Spec): KeyPair;
  export type HookError = import("barbless:typescript/sdk/contract/barbless-hooks-types").HookError;
  /**
   * A certificate and its private key, as PEM.
   */
  export interface KeyPair {
    /**
     * The certificate.
     */
    certificate: string,
    /**
     * The private key.
     */
    key: string,
  }
  /**
   * A CA, a leaf that it signed, and the trust bundle for clients.
   */
  export interface Issued {
    /**
     * The current CA.
     */
    ca: KeyPair,
    /**
     * The certificate and key for the server.
     */
    leaf: KeyPair,
    /**
     * The current CA certificate and earlier ones that have not expired, as PEM.
     */
    caBundle: string,
  }
  /**
   * The names and lifetimes of certificates.
   */
  export interface Spec {
    /**
     * The common name of the leaf, of 1 to 61 characters.
     */
    commonName: string,
    /**
     * DNS names, which may start with `*.`.
     */
    dnsNames: Array<string>,
    /**
     * IP addresses.
     */
    ipAddresses: Array<string>,
    /**
     * Lifetime of the leaf; 365 days by default.
     */
    lifetimeSeconds?: bigint,
    /**
     * Lifetime of the CA; 3650 days by default.
     */
    caLifetimeSeconds?: bigint,
    /**
     * How long before its end a certificate is replaced; 30 days by default.
     */
    renewBeforeSeconds?: bigint,
  }
}

declare module "barbless:typescript/sdk/context" {
  /** Internal. The context of a run, for the engines and for unit tests. */
  import type { ActionCall, ApplyOptions, Context, KubernetesObject, Labels, ObjectRef, Plan, Release, RevisionFailure, Task } from "barbless";
  export type Tree = Record<string, unknown>;
  /** One call of `ctx.patches`, as unit tests see it. */
  export interface Operation extends Partial<ObjectRef>, ApplyOptions {
    operation: string;
    object?: object;
    mergePatch?: object;
    jsonPatch?: object;
    jqFilter?: string;
  }
  /** One call of `ctx.metrics`, as unit tests see it. */
  export type Measurement = {
    action: "add" | "set" | "observe";
    name: string;
    value: number;
    labels?: Labels;
    group?: string;
  } | {
    action: "expire";
    group: string;
  };
  type Unchanged = "trigger" | "attempt" | "dryRun" | "package" | "binding" | "instance" | "settings" | "values" | "setOutput" | "lastFailure" | "isApplicationDeleting";
  /** One run, in the host or in a unit test. A function returns `undefined` for what this run does not have. */
  export interface Run extends Pick<Context<unknown>, Unchanged> {
    snapshot(binding: string): unknown[] | undefined;
    events(): unknown[];
    /** As JSON. */
    rendered(): string[] | undefined;
    /** The objects of `crds/`, as JSON. */
    crds(): string[];
    release(): Release<unknown> | undefined;
    plan(): Plan | undefined;
    failure(): RevisionFailure | undefined;
    action(): ActionCall<unknown> | undefined;
    /** Whether an edit that matches nothing is a warning instead of an error. */
    allowsNoMatch?: boolean;
    task(): Task | undefined;
    job(name: string): KubernetesObject | undefined;
    notYet(reason: string, delaySeconds: number): void;
    /** `text` is the JSON of its object, if that is known. */
    addOperation(operation: Operation, text?: string): void;
    measure(measurement: Measurement): void;
  }
  export function checkPointer(pointer: string): string;
  /** Call `finish` with the result of the hook. It warns of changes that have no effect. */
  export function contextOf(run: Run): {
    ctx: Context<never>;
    finish(result: unknown): void;
  };
  export {};
}

declare module "barbless:quickjs/runtime/abort" {
  /** `AbortController` and `AbortSignal`. */
  type Listener = (event: {
    type: string;
    target: AbortSignal;
  }) => void;
  export class AbortSignal {
    aborted: boolean;
    reason: unknown;
    onabort: Listener | null;
    static abort(reason?: unknown): AbortSignal;
    static timeout(milliseconds: number): AbortSignal;
    static any(signals: AbortSignal[]): AbortSignal;
    throwIfAborted(): void;
    addEventListener(type: string, listener: Listener, options?: {
      once?: boolean;
      signal?: AbortSignal;
    }): void;
    removeEventListener(type: string, listener: Listener): void;
  }
  export class AbortController {
    readonly signal: AbortSignal;
    abort(reason?: unknown): void;
  }
  export {};
}

declare module "barbless:quickjs/runtime/clone" {
  /** `structuredClone`, without the option `transfer`. */
  export function structuredClone<T>(value: T, options?: {
    transfer?: [];
  }): T;
}

declare module "barbless:quickjs/runtime/console" {
  /** `console`, which writes to the log of the run. https://console.spec.whatwg.org/ */
  /** Writes to the log of the run. Objects and tables are shown as JSON. */
  export const console: {
    debug: (...values: unknown[]) => void;
    info: (...values: unknown[]) => void;
    log: (...values: unknown[]) => void;
    dir: (...values: unknown[]) => void;
    table: (...values: unknown[]) => void;
    warn: (...values: unknown[]) => void;
    error: (...values: unknown[]) => void;
    trace: (...values: unknown[]) => void;
    assert: (condition: unknown, ...values: unknown[]) => undefined;
    count(label?: string): void;
    countReset: (label?: string) => undefined;
    group: (...values: unknown[]) => void;
    groupCollapsed: (...values: unknown[]) => void;
    groupEnd: () => undefined;
    time: (label?: string) => undefined;
    timeLog: (label?: string, ...values: unknown[]) => void;
    timeEnd(label?: string): void;
  };
}

declare module "barbless:quickjs/runtime/crypto" {
  /** Random numbers from the seed of the run, and digests. */
  export function useSeedOfRun(): void;
  export function random(): number;
  function getRandomValues<T extends ArrayBufferView>(array: T): T;
  function randomUUID(): string;
  function digest(algorithm: string | {
    name: string;
  }, data: ArrayBuffer | ArrayBufferView): Promise<ArrayBuffer>;
  export const crypto: {
    getRandomValues: typeof getRandomValues;
    randomUUID: typeof randomUUID;
    subtle: {
      digest: typeof digest;
    };
  };
  export {};
}

declare module "barbless:quickjs/runtime/encoding" {
  /** `TextEncoder` and `TextDecoder` for UTF-8. https://encoding.spec.whatwg.org/#api */
  /** A view of the same memory. */
  export function bytesOf(source: ArrayBufferLike | ArrayBufferView): Uint8Array;
  export const encode: (text: unknown) => Uint8Array<ArrayBuffer>;
  export class TextEncoder {
    readonly encoding = "utf-8";
    encode(text?: string): Uint8Array;
    encodeInto(text: string, target: Uint8Array): {
      read: number;
      written: number;
    };
  }
  export class TextDecoder {
    readonly encoding = "utf-8";
    readonly fatal: boolean;
    readonly ignoreBOM: boolean;
    constructor(label?: string, { fatal, ignoreBOM }?: {
      fatal?: boolean | undefined;
      ignoreBOM?: boolean | undefined;
    });
    decode(input?: ArrayBufferLike | ArrayBufferView, { stream }?: {
      stream?: boolean | undefined;
    }): string;
  }
}

declare module "barbless:quickjs/runtime/fetch" {
  /** `fetch`, `Request` and `Response`. https://fetch.spec.whatwg.org/#fetch-api */
  import { AbortSignal } from "barbless:quickjs/runtime/abort";
  import { Body } from "barbless:quickjs/runtime/body";
  import type { PairsInit } from "barbless:quickjs/runtime/pairs";
  import { URL } from "barbless:quickjs/runtime/url";
  interface RequestOptions {
    method?: string;
    headers?: PairsInit;
    body?: unknown;
    redirect?: "follow" | "manual" | "error";
    signal?: AbortSignal | null;
  }
  export class Request extends Body {
    readonly url: string;
    readonly method: string;
    readonly redirect: NonNullable<RequestOptions["redirect"]>;
    readonly signal: AbortSignal;
    constructor(resource: string | URL | Request, options?: RequestOptions);
    clone(): Request;
  }
  interface ResponseOptions {
    status?: number;
    statusText?: string;
    headers?: PairsInit;
  }
  export class Response extends Body {
    readonly status: number;
    readonly statusText: string;
    url: string;
    redirected: boolean;
    type: string;
    constructor(body?: unknown, { status, statusText, headers }?: ResponseOptions);
    static json(data: unknown, options?: ResponseOptions): Response;
    get ok(): boolean;
    clone(): Response;
  }
  /** The host checks each request of a redirect against the grant. */
  export function fetch(resource: string | URL | Request, options?: RequestOptions): Promise<Response>;
  export {};
}

declare module "barbless:quickjs/runtime/headers" {
  /** https://fetch.spec.whatwg.org/#headers-class */
  import { type Pair, Pairs, type PairsInit } from "barbless:quickjs/runtime/pairs";
  export class Headers extends Pairs {
    constructor(init?: PairsInit);
    append(name: string, value: string): void;
    delete(name: string): void;
    get(name: string): string | null;
    getSetCookie(): string[];
    has(name: string): boolean;
    set(name: string, value: string): void;
    entries(): IterableIterator<Pair>;
  }
}

declare module "barbless:quickjs/runtime/timers" {
  /** Timers, as in Node.js. `event-loop.ts` fires them. */
  import type { Untyped } from "barbless";
  type Callback = (...values: Untyped[]) => unknown;
  export interface Timeout {
    ref(): Timeout;
    unref(): Timeout;
    hasRef(): boolean;
    refresh(): Timeout;
    [Symbol.toPrimitive](): number;
  }
  export function setTimeout(callback: Callback, delay?: number, ...values: unknown[]): Timeout;
  export function setInterval(callback: Callback, delay?: number, ...values: unknown[]): Timeout;
  export function setImmediate(callback: Callback, ...values: unknown[]): Timeout;
  export function clearTimeout(timeout?: Timeout | number): void;
  export const clearInterval: typeof clearTimeout;
  export const clearImmediate: typeof clearTimeout;
  export {};
}

declare module "barbless:quickjs/runtime/url" {
  /** `URL` and `URLSearchParams`. The crate `url` parses. https://url.spec.whatwg.org/#api */
  import { type Pair, Pairs, type PairsInit } from "barbless:quickjs/runtime/pairs";
  export class URLSearchParams extends Pairs {
    constructor(init?: string | PairsInit);
    get size(): number;
    append(name: string, value: string): void;
    delete(name: string, value?: string): void;
    get(name: string): string | null;
    getAll(name: string): string[];
    has(name: string, value?: string): boolean;
    set(name: string, value: string): void;
    sort(): void;
    entries(): IterableIterator<Pair>;
    toString(): string;
  }
  export class URL {
    href: string;
    protocol: string;
    username: string;
    password: string;
    host: string;
    hostname: string;
    port: string;
    pathname: string;
    search: string;
    hash: string;
    readonly searchParams: URLSearchParams;
    constructor(url: string | URL, base?: string | URL);
    static parse(url: string | URL, base?: string | URL): URL | null;
    static canParse(url: string | URL, base?: string | URL): boolean;
    get origin(): string;
    toString(): string;
    toJSON(): string;
  }
}

declare module "barbless:typescript/sdk/contract/barbless-hooks-types" {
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
}

declare module "barbless:quickjs/runtime/body" {
  /** What `Request` and `Response` have in common. https://fetch.spec.whatwg.org/#body-mixin */
  import type { Untyped } from "barbless";
  import { Headers } from "barbless:quickjs/runtime/headers";
  import type { PairsInit } from "barbless:quickjs/runtime/pairs";
  /** A body has arrived completely, so it has one chunk. */
  export interface BodyStream extends AsyncIterable<Uint8Array> {
    getReader(): {
      read(): Promise<IteratorResult<Uint8Array, void>>;
      cancel(): Promise<void>;
      releaseLock(): void;
    };
    cancel(): Promise<void>;
  }
  export class Body {
    readonly headers: Headers;
    bodyUsed: boolean;
    constructor(body: unknown, headers?: PairsInit);
    get body(): BodyStream | null;
    bytes(): Promise<Uint8Array>;
    arrayBuffer(): Promise<ArrayBufferLike>;
    text(): Promise<string>;
    json(): Promise<Untyped>;
  }
}

declare module "barbless:quickjs/runtime/pairs" {
  /** What `Headers` and `URLSearchParams` have in common: a list of names and values. */
  export type Pair = [string, string];
  export type PairsInit = Iterable<readonly unknown[]> | Record<string, unknown>;
  export function pairsOf(init: PairsInit): Pair[];
  export abstract class Pairs {
    abstract entries(): IterableIterator<Pair>;
    [Symbol.iterator](): IterableIterator<Pair>;
    keys(): IterableIterator<string>;
    values(): IterableIterator<string>;
    forEach(callback: (value: string, name: string, all: this) => void, thisValue?: unknown): void;
  }
}
