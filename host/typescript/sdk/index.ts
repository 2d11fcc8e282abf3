/** Write hooks for Barbless in TypeScript. */

export interface KubernetesObject {
  apiVersion: string;
  kind: string;
  metadata: { name: string; namespace?: string; labels?: Record<string, string>; [field: string]: unknown };
  [field: string]: unknown;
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
}

export interface KubernetesBinding extends Queued {
  apiVersion: string;
  kind: string;
  nameSelector?: { matchNames: string[] };
  labelSelector?: LabelSelector;
  namespace?: { nameSelector?: { matchNames: string[] }; labelSelector?: LabelSelector };
  jqFilter?: string;
  executeHookOnEvent?: ("Added" | "Modified" | "Deleted")[];
  executeHookOnSynchronization?: boolean;
}

type Stage = "onStartup" | "beforeHelm" | "afterHelm" | "beforeDeleteHelm" | "afterDeleteHelm" | "beforeAll" | "afterAll";

/** What triggers a hook, in the format of shell-operator. The number of a stage is the hook's order in it. */
export interface Bindings extends Partial<Record<Stage, number>> {
  schedule?: (Queued & { crontab: string })[];
  kubernetes?: KubernetesBinding[];
  /** Runs after each apply and periodically. While the hook throws, the application is not ready. */
  readiness?: { periodSeconds?: number };
}

export interface PatchOptions {
  subresource?: "status" | "scale";
  ignoreMissingObject?: boolean;
  /** Apply the operation even if the hook then throws. */
  ignoreHookError?: boolean;
}

/** Operations are applied in order after the hook has returned, if the grant allows all of them. */
export interface Patches {
  create(object: KubernetesObject): void;
  createIfNotExists(object: KubernetesObject): void;
  createOrUpdate(object: KubernetesObject): void;
  /** Server-side apply. */
  apply(object: KubernetesObject, options?: PatchOptions): void;
  mergePatch(target: ObjectRef, patch: object, options?: PatchOptions): void;
  jsonPatch(target: ObjectRef, patch: { op: string; path: string; value?: unknown; from?: string }[], options?: PatchOptions): void;
  jqPatch(target: ObjectRef, program: string, options?: PatchOptions): void;
  delete(target: ObjectRef): void;
}

export type Labels = Record<string, string>;

export interface Context<Settings> {
  /** The name of the binding or stage that triggered the run. */
  binding: string;
  /** The application or module. A module has no namespace here. */
  instance: { name: string; namespace?: string };
  settings: Settings;
  /** Paths are JSON pointers. A run reads what it has set. */
  values: {
    get<T = unknown>(pointer: string): T | undefined;
    set(pointer: string, value: unknown): void;
    remove(pointer: string): void;
  };
  /** The results of the binding's jqFilter or, without one, the objects. */
  snapshot<T = KubernetesObject>(binding: string): T[];
  patches: Patches;
  /** The series of a group stay until a run expires the group, or writes to the group without them. */
  metrics: Record<"add" | "set" | "observe", (name: string, value: number, labels?: Labels, group?: string) => void> & {
    expire(group: string): void;
  };
  log: Record<"debug" | "info" | "warn" | "error", (message: string, fields?: Record<string, unknown>) => void>;
}

export type Handler<Settings> = (context: Context<Settings>) => void | Promise<void>;

/** @internal */
export const hooks: { name: string; bindings: Bindings; handler: Handler<never> }[] = [];

/** Registers a hook. Call it at the top level, which runs once, at build time. */
export function hook<Settings = Record<string, unknown>>(name: string, bindings: Bindings, handler: Handler<Settings>): void {
  hooks.push({ name, bindings, handler });
}

/** A failed request. `code` is `forbidden`, `kind-not-served`, `denied` or `failed`. */
export class RequestError extends Error {
  override name = "RequestError";

  constructor(readonly code: string, message: string) {
    super(message);
  }

  /** @internal */
  static around<T>(call: () => T): T {
    try {
      return call();
    } catch (error) {
      const { payload } = error as { payload?: { tag: string; val: string } };
      throw payload ? new RequestError(payload.tag, payload.val) : error;
    }
  }
}
