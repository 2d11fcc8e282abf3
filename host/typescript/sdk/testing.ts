/** Runs hooks in a unit test, for example with Vitest. Grants and schemas are not checked; `barbless test` does that. */

import { type Tree, checkPointer, contextOf } from "./context.ts";
import type { KeyPair } from "./contract/barbless-hooks-certificates.js";
import { type Host, host } from "./host.ts";
import type { ActionCall, ChangeEvent, Context, KubernetesObject, Plan, Release, ReviewRequest, RevisionFailure, RunFailure, Task, Untyped } from "./index.ts";
import { hooks, settingsChecks } from "./index.ts";
import { fromJson, toJson } from "./json.ts";
import { matches } from "./selector.ts";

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
  http?(request: TestRequest): { status?: number; headers?: Record<string, string>; body?: string };
}

export interface TestResult {
  /** The values after the run. */
  values: Tree;
  /** For example `{ operation: "Create", object }` or `{ operation: "MergePatch", kind, name, mergePatch }`. */
  operations: Record<string, Untyped>[];
  metrics: object[];
  logs: { level: string; message: string; fields: Record<string, string> }[];
  requests: TestRequest[];
  /** The response of a webhook. */
  answer?: { allowed: boolean; message?: string; warnings?: string[]; object?: unknown } | { converted: unknown[] };
}

const INSTANCE = { name: "test", namespace: "default" };

function clusterOf(objects: KubernetesObject[], own?: string): Host["cluster"] {
  const select = (apiVersion: string, kind: string, namespace: string) => {
    const wanted = namespace || own;
    return objects.filter((it) => it.apiVersion === apiVersion && it.kind === kind && (!wanted || (it.metadata.namespace ?? wanted) === wanted));
  };
  const field = (object: unknown, path: string) => path.split(".").reduce((node, key) => (node as Tree | undefined)?.[key], object) ?? "";
  return {
    get: (apiVersion, kind, namespace, name) => JSON.stringify(select(apiVersion, kind, namespace).find((it) => it.metadata.name === name)),
    list: (apiVersion, kind, namespace, labels, fields) =>
      select(apiVersion, kind, namespace)
        .filter((it) => matches(labels, (key) => it.metadata.labels?.[key]) && matches(fields, (key) => field(it, key)))
        .map((it) => JSON.stringify(it)),
  };
}

function keysOf(pointer: string): string[] {
  return checkPointer(pointer).split("/").slice(1).map((key) => key.replaceAll("~1", "/").replaceAll("~0", "~"));
}

function copy<T>(value: unknown): T {
  return (value === undefined ? value : fromJson(toJson(value, "the value"))) as T;
}

function valuesOf(root: Tree): Omit<Context<never>["values"], "base"> {
  const find = (keys: string[]) =>
    keys.reduce<unknown>((node, key) => (node && Object.hasOwn(node, key) ? (node as Tree)[key] : undefined), root);
  return {
    get: (pointer) => copy(pointer === "" ? root : find(keysOf(pointer))),
    set(pointer, value) {
      const keys = keysOf(pointer);
      const last = keys.pop() ?? "";
      const parent = keys.reduce((node, key) => (node[key] ??= {}) as Tree, root);
      parent[last === "-" && Array.isArray(parent) ? parent.length : last] = copy(value);
    },
    remove(pointer) {
      const keys = keysOf(pointer);
      const last = keys.pop() ?? "";
      const parent = find(keys);
      if (!Array.isArray(parent)) Reflect.deleteProperty(parent ?? {}, last);
      else if (/^\d+$/.test(last)) parent.splice(Number(last), 1);
    },
  };
}

function triggerOf(input: TestInput<unknown>): Context<never>["trigger"] {
  if (input.action) return "action";
  if (input.plan) return "beforeApply";
  if (input.failure) return "onFailure";
  if (input.rendered) return "afterRender";
  return input.events || input.object ? "events" : "beforeHelm";
}

const placeholder = (name: string): KeyPair => ({ certificate: `certificate of ${name}`, key: `key of ${name}` });

function hostOf(input: TestInput<unknown>, namespace: string | undefined, result: TestResult): Host {
  return {
    cluster: clusterOf(input.cluster ?? [], namespace),
    log: { write: (level, message, fields) => void result.logs.push({ level, message, fields: Object.fromEntries(fields) }) },
    http: {
      send({ method, url, headers, body }) {
        const request = { method, url, headers: Object.fromEntries(headers), body: new TextDecoder().decode(body) };
        result.requests.push(request);
        if (!input.http) throw new Error(`${method} ${url}: the test has no response; pass the option http`);
        const response = input.http(request);
        return { status: response.status ?? 200, headers: Object.entries(response.headers ?? {}), body: new TextEncoder().encode(response.body) };
      },
    },
    review: {
      request: () => JSON.stringify(input.review ?? {}),
      respond({ tag, val }) {
        if (tag === "deny") result.answer = { allowed: false, message: val };
        else if (tag === "converted") result.answer = { converted: val.map((it) => JSON.parse(it)) };
        else result.answer = { allowed: true, warnings: val.warnings, object: val.object && JSON.parse(val.object) };
      },
    },
    certificates: {
      ensure: (existing, spec) => existing ?? { ca: placeholder("CA"), leaf: placeholder(spec.commonName), caBundle: placeholder("CA").certificate },
      ensureLeaf: (_ca, existing, spec) => existing ?? placeholder(spec.commonName),
    },
    passwordHashes: {
      ensure: (_existing, password) => `hash of ${password}`,
      verify: (password, hash) => hash === `hash of ${password}`,
    },
  };
}

/**
 * A context for a function that takes one. `result` shows what has been done with it.
 *
 * Certificates and password hashes are placeholder texts, and an existing certificate is never renewed. The modules of
 * the SDK use the latest context, so do not run the tests of one file concurrently.
 */
export function testContext<Settings = Tree>(input: TestInput<Settings> = {}): { ctx: Context<Settings>; result: TestResult } {
  const { ctx, result } = start(input);
  return { ctx, result };
}

function start(input: TestInput<unknown>): ReturnType<typeof contextOf> & { result: TestResult } {
  const { binding = "", instance = { ...INSTANCE }, settings = {}, object } = input;
  const events = input.events ?? (object ? [{ binding, type: "Modified", object }] : []);
  const { attempt = 1, dryRun = false, package: { name, version } = { name: "test-package", version: "0.1.0" } } = input;
  const result: TestResult = { values: structuredClone(input.values ?? {}) as Tree, operations: [], metrics: [], logs: [], requests: [] };
  const values = { ...valuesOf(result.values), base: valuesOf((input.baseValues ?? input.values ?? {}) as Tree).get };
  Object.assign(host, hostOf(input, instance.namespace, result));
  const context = contextOf({
    trigger: input.trigger ?? triggerOf(input),
    attempt,
    dryRun,
    package: { name, version },
    binding,
    instance,
    settings,
    values,
    snapshot: (snapshot) => structuredClone(input.snapshots?.[snapshot]),
    events: () => events,
    rendered: () => input.rendered?.map((it) => toJson(it, "rendered")),
    crds: () => [],
    lastFailure: () => input.lastFailure,
    isApplicationDeleting: () => input.isApplicationDeleting ?? false,
    task: () => ({ id: input.action?.id ?? "test", startTime: new Date(0), ...input.task }),
    job: (job) => input.cluster?.find((it) => it.kind === "Job" && it.metadata.name === job),
    release: () => ({ action: input.plan?.action ?? "Install", applied: false, previousVersion: null, previousSettings: null, ...input.release }),
    plan: () => input.plan && { action: "Install", revision: 1, version, changes: [], ...input.plan },
    failure: () => input.failure && { revision: 1, version, reason: "", message: "", ...input.failure },
    action: () => input.action && { name: binding, id: "test", user: "test", parameters: {}, ...input.action },
    setOutput: (output, value) => values.set(`/barbless:output:${output}`, value),
    notYet: (reason, delaySeconds) => void result.operations.push({ operation: "NotYet", reason, delaySeconds }),
    addOperation: (operation) => void result.operations.push(copy(operation)),
    measure: (measurement) => void result.metrics.push(measurement),
  });
  return { ...context, result };
}

async function testFetch(...[resource, options]: Parameters<typeof fetch>): Promise<Response> {
  const request = new Request(resource, options);
  const headers: [string, string][] = [];
  request.headers.forEach((value, name) => headers.push([name, value]));
  const body = new Uint8Array(await request.arrayBuffer());
  const response = host.http.send({ method: request.method, url: request.url, headers, body, timeoutMs: 0 });
  return new Response(response.body.length > 0 ? response.body.slice() : null, response);
}

/** Runs the registered hook of this name, and throws what it throws. Import the file that registers it first. */
export async function runHook<Settings = Tree>(name: string, input: TestInput<Settings> = {}): Promise<TestResult> {
  const hook = hooks.find((it) => it.name === name);
  if (!hook) throw new RangeError(`there is no hook '${name}'; import the file that registers it`);
  const fromSettings = hook.bindings.fromSettings?.({ settings: (input.settings ?? {}) as never, instance: input.instance ?? INSTANCE });
  const empty = Object.fromEntries([hook.bindings, fromSettings].flatMap((it) => it?.kubernetes ?? []).map((it) => [it.name, []]));
  const { ctx, finish, result } = start({ ...input, snapshots: { ...empty, ...input.snapshots } });
  const original = globalThis.fetch;
  globalThis.fetch = testFetch;
  try {
    finish(await hook.handler(ctx));
  } finally {
    globalThis.fetch = original;
  }
  return result;
}

/** Runs the registered settings checks. Returns their warnings, and throws what they throw. */
export async function runSettingsChecks(settings: object): Promise<string[]> {
  const warnings: string[] = [];
  for (const check of settingsChecks) {
    const result = await check(settings as never);
    if (Array.isArray(result)) warnings.push(...result);
  }
  return warnings;
}
