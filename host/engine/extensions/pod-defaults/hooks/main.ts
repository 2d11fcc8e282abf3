import { type KubernetesObject, hook } from "barbless";
import { compare, toNumber } from "barbless/quantity";

/** A template can render `null` for any field. */
type Nullable<T> = { [Key in keyof T]?: T[Key] | null };
type Quantities = Record<string, string | number>;
type Resources = Nullable<{ requests: Quantities; limits: Quantities }>;
type Toleration = Nullable<{ key: string; effect: string }>;
type Spread = Nullable<{ labelSelector: object }>;
type Profile = Nullable<{ type: string }>;

interface Placement {
  nodeSelector: Record<string, string>;
  tolerations: Toleration[];
  affinity: Record<string, object>;
  topologySpreadConstraints: Spread[];
  priorityClassName: string;
}

interface Settings extends Partial<Placement> {
  imagePullSecrets?: string[];
  resources?: Resources;
  restricted: boolean;
  runAsUser?: number;
  exempt?: string[];
  overwrite: boolean;
  optional: boolean;
}

type SecurityContext = Nullable<{
  runAsNonRoot: boolean;
  runAsUser: number;
  privileged: boolean;
  allowPrivilegeEscalation: boolean;
  procMount: string;
  capabilities: Nullable<{ add: string[]; drop: string[] }>;
  seccompProfile: Profile;
  appArmorProfile: Profile;
}>;

type Container = { name: string } & Nullable<{ resources: Resources; securityContext: SecurityContext; ports: { hostPort?: number }[] }>;

interface PodFields extends Placement {
  containers: Container[];
  initContainers: Container[];
  imagePullSecrets: { name: string }[];
  serviceAccountName: string;
  resources: Resources;
  securityContext: SecurityContext;
  volumes: Record<string, unknown>[];
  os: { name: string };
  hostNetwork: boolean;
  hostPID: boolean;
  hostIPC: boolean;
}

type Pod = Nullable<PodFields>;

interface Template {
  metadata?: Nullable<{ labels: object }> | null;
  spec: Pod;
}

const VOLUME_FIELDS = ["name", "configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "image", "persistentVolumeClaim", "projected", "secret"];

const isObject = (node: unknown): node is Record<string, unknown> => typeof node === "object" && node !== null;
const containersOf = (pod: Pod) => [...(pod.initContainers ?? []), ...(pod.containers ?? [])];

/** Looks below each key that ends with `template`, which also finds those of custom resources. */
function templatesIn(node: unknown, key = ""): Template[] {
  if (!isObject(node)) return [];
  if (/template$/i.test(key) && isObject(node.spec) && Array.isArray(node.spec.containers)) return [node as unknown as Template];
  return Object.entries(node).flatMap(([inner, value]) => templatesIn(value, inner));
}

function templatesOf(object: KubernetesObject): Template[] {
  if (object.kind === "CustomResourceDefinition") return [];
  return object.apiVersion === "v1" && object.kind === "Pod" ? [object as unknown as Template] : templatesIn(object);
}

function merged<T>(own: Record<string, T> | null | undefined, defaults: Record<string, T>, overwrite: boolean): Record<string, T> {
  const set = Object.fromEntries(Object.entries(own ?? {}).filter(([, value]) => value !== null));
  return overwrite ? { ...set, ...defaults } : { ...defaults, ...set };
}

/** The selector of a workload's own Pods. */
function selectorOf(workload: KubernetesObject, template: Template): object | undefined {
  const selector = isObject(workload.spec) ? workload.spec.selector : undefined;
  if (isObject(selector) && (selector.matchLabels ?? selector.matchExpressions)) return selector;
  const matchLabels = template.metadata?.labels ?? {};
  return Object.keys(matchLabels).length > 0 ? { matchLabels } : undefined;
}

function place(pod: Pod, settings: Settings, selector?: object): void {
  const { nodeSelector, tolerations, affinity, topologySpreadConstraints, priorityClassName, overwrite } = settings;
  if (nodeSelector) pod.nodeSelector = merged(pod.nodeSelector, nodeSelector, overwrite);
  if (affinity) pod.affinity = merged(pod.affinity, affinity, overwrite);
  if (tolerations) {
    const taintOf = (it: Toleration) => `${it.key ?? ""}:${it.effect ?? ""}`;
    const [winners, others] = overwrite ? [tolerations, pod.tolerations ?? []] : [pod.tolerations ?? [], tolerations];
    pod.tolerations = [...winners, ...others.filter((it) => !winners.map(taintOf).includes(taintOf(it)))];
  }
  if (topologySpreadConstraints && (overwrite || !pod.topologySpreadConstraints?.length)) {
    // A constraint without a selector counts no Pod, and so spreads nothing.
    pod.topologySpreadConstraints = topologySpreadConstraints.map((it) => ({ ...it, labelSelector: it.labelSelector ?? selector }));
  }
  if (priorityClassName && (overwrite || !pod.priorityClassName)) pod.priorityClassName = priorityClassName;
}

/** A Pod with pull secrets no longer gets those of its ServiceAccount, so the rendered ones are copied. */
function addPullSecrets(pod: Pod, names: string[], accounts: KubernetesObject[]): void {
  const account = accounts.find((it) => it.metadata.name === (pod.serviceAccountName || "default")) as Pod | undefined;
  const own = (pod.imagePullSecrets?.length ? pod.imagePullSecrets : account?.imagePullSecrets) ?? [];
  pod.imagePullSecrets = [...new Set([...own.map((it) => it.name), ...names])].map((name) => ({ name }));
}

function setResources(container: Container, defaults: Resources, overwrite: boolean): void {
  const own = container.resources ?? {};
  const resources = { requests: merged(own.requests, {}, false), limits: merged(own.limits, {}, false) };
  const { requests, limits } = resources;
  for (const name of Object.keys({ ...defaults.requests, ...defaults.limits })) {
    const [request, limit] = [defaults.requests?.[name], defaults.limits?.[name]];
    // A limit without a request is the request too.
    if (!overwrite && name in limits) continue;
    if (request !== undefined && (overwrite || !(name in requests))) requests[name] = request;
    const isBelowRequest = (it: string | number) => name in requests && compare(it, requests[name]) < 0;
    if (limit !== undefined && (overwrite || !isBelowRequest(limit))) limits[name] = limit;
    if (overwrite && name in limits && isBelowRequest(limits[name])) requests[name] = limits[name] = limit ?? requests[name];
  }
  container.resources = { ...own, ...Object.fromEntries(Object.entries(resources).filter(([, it]) => Object.keys(it).length > 0)) };
}

/** The fields of a security context that `restricted` forbids with the values that they have. */
function forbiddenIn(context: SecurityContext): (keyof SecurityContext)[] {
  const verdicts: [keyof SecurityContext, boolean][] = [
    ["runAsNonRoot", context.runAsNonRoot === false],
    ["runAsUser", context.runAsUser === 0],
    ["privileged", context.privileged === true],
    ["allowPrivilegeEscalation", context.allowPrivilegeEscalation === true],
    ["procMount", context.procMount === "Unmasked"],
    ["capabilities", (context.capabilities?.add ?? []).some((it) => it !== "NET_BIND_SERVICE")],
    ["seccompProfile", context.seccompProfile?.type === "Unconfined"],
    ["appArmorProfile", context.appArmorProfile?.type === "Unconfined"],
  ];
  return verdicts.filter(([, isForbidden]) => isForbidden).map(([field]) => field);
}

/** What a Pod takes from its node. It could not work without that, so it is never removed. */
function nodeAccessOf(pod: Pod): string[] {
  const namespaces = (["hostNetwork", "hostPID", "hostIPC"] as const).filter((it) => pod[it]);
  const volumes = (pod.volumes ?? []).flatMap((volume) => Object.keys(volume).filter((it) => volume[it] !== null && !VOLUME_FIELDS.includes(it)));
  const hasHostPort = containersOf(pod).some((it) => it.ports?.some((port) => port.hostPort));
  return [...namespaces, ...new Set(volumes.map((it) => `a ${it} volume`)), ...(hasHostPort ? ["a hostPort"] : [])];
}

/** Returns what keeps the Pod from meeting `restricted`. */
function restrict(pod: Pod, { overwrite }: Settings): string[] {
  const obstacles = nodeAccessOf(pod).map((it) => `uses ${it}`);
  const contextOf = (owner: Pod | Container, where: string) => {
    const context = (owner.securityContext ??= {});
    for (const field of forbiddenIn(context)) {
      if (!overwrite) obstacles.push(`sets ${field}: ${JSON.stringify(context[field])}${where}`);
      else if (field === "capabilities") context.capabilities = { add: context.capabilities?.add?.filter((it) => it === "NET_BIND_SERVICE") };
      else context[field] = undefined;
    }
    return context;
  };
  const isLinux = pod.os?.name !== "windows";
  const ofPod = contextOf(pod, "");
  ofPod.runAsNonRoot ??= true;
  if (isLinux) ofPod.seccompProfile ??= { type: "RuntimeDefault" };
  for (const container of containersOf(pod)) {
    const context = contextOf(container, ` in container ${container.name}`);
    if (!isLinux) continue;
    context.allowPrivilegeEscalation ??= false;
    context.capabilities = { ...context.capabilities, drop: [...new Set([...(context.capabilities?.drop ?? []), "ALL"])] };
  }
  return obstacles;
}

function setUser(pod: Pod, { overwrite, runAsUser }: Settings): void {
  if (!runAsUser || pod.os?.name === "windows") return;
  const context = (pod.securityContext ??= {});
  context.runAsUser = overwrite ? runAsUser : (context.runAsUser ?? runAsUser);
}

function checkQuantities(path: string, quantities?: Quantities | null): void {
  for (const [name, quantity] of Object.entries(quantities ?? {})) {
    try {
      if (toNumber(quantity) < 0) throw new Error(`${quantity} is negative`);
    } catch (error) {
      throw new Error(`${path}.${name}: ${(error as Error).message}`, { cause: error });
    }
  }
}

function checkSettings({ resources, exempt, optional }: Settings, workloads: KubernetesObject[]): void {
  checkQuantities("resources.requests", resources?.requests);
  checkQuantities("resources.limits", resources?.limits);
  for (const [name, request] of Object.entries(resources?.requests ?? {})) {
    const limit = resources?.limits?.[name];
    if (limit !== undefined && compare(limit, request) < 0) throw new Error(`resources: the request ${request} for ${name} is above its limit ${limit}`);
  }
  if (optional) return;
  const names = workloads.map((it) => it.metadata.name);
  if (names.length === 0) throw new Error("no object has a Pod template; remove the extension, or set `optional: true`");
  const unknown = (exempt ?? []).filter((it) => !names.includes(it));
  if (unknown.length > 0) throw new Error(`exempt: there is no workload ${unknown.join(", ")}; use ${names.join(", ")}, or set \`optional: true\``);
}

hook<Settings>("set", { afterRender: 10 }, (ctx) => {
  const { settings } = ctx;
  const rendered = ctx.rendered();
  const workloads = rendered.filter((it) => templatesOf(it).length > 0);
  checkSettings(settings, workloads);
  const problems: string[] = [];
  for (const workload of workloads) {
    const { name, namespace } = workload.metadata;
    const accounts = rendered.filter((it) => it.kind === "ServiceAccount" && (!it.metadata.namespace || !namespace || it.metadata.namespace === namespace));
    for (const template of templatesOf(workload)) {
      const pod = template.spec;
      place(pod, settings, selectorOf(workload, template));
      if (settings.imagePullSecrets?.length) addPullSecrets(pod, settings.imagePullSecrets, accounts);
      // The containers must stay within the resources of the whole Pod.
      const hasPodResources = Object.keys({ ...pod.resources?.requests, ...pod.resources?.limits }).length > 0;
      for (const container of containersOf(pod)) {
        if (settings.resources && !hasPodResources) setResources(container, settings.resources, settings.overwrite);
      }
      if (settings.exempt?.includes(name)) continue;
      const obstacles = settings.restricted ? restrict(pod, settings) : [];
      setUser(pod, settings);
      if (obstacles.length > 0) problems.push(`${workload.kind} ${name} ${obstacles.join(", ")}`);
    }
    ctx.patches.createOrUpdate(workload);
  }
  if (problems.length > 0) {
    const remedy = settings.overwrite ? "" : ", set `overwrite: true` to replace its security contexts";
    throw new Error(`these cannot meet restricted: ${problems.join("; ")}. Change the chart's values${remedy}, or list their names in \`exempt\``);
  }
});
