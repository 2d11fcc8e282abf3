import { type KubernetesObject, hook } from "barbless";
import { get } from "barbless/cluster";

interface Settings {
  objects: { kind: "Secret" | "ConfigMap"; name: string }[];
  optional: boolean;
}

/** What the values keep of an object in the cluster. The host redacts a digest and its salt. */
interface Observed {
  /** Its first UID. */
  salt?: string;
  digest: string;
  /**
   * Whether the annotation mixes the digest with a secret of the release, because a UID is none. It is set for a Secret when its
   * data is first seen or changes, so an existing annotation stays.
   */
  keyed?: true;
}

const WORKLOADS = ["Deployment", "StatefulSet", "DaemonSet"];
const ANNOTATION = "packages.deckhouse.io/restart-on-change";
/** The fields of a Pod that refer to each kind. */
const REFERENCES = { Secret: ["secret", "secretRef", "secretKeyRef"], ConfigMap: ["configMap", "configMapRef", "configMapKeyRef"] };

const pointerOf = ({ kind, name }: Settings["objects"][number]) => `/restartOnChange/${kind}.${name}`;

async function digestOf(...parts: unknown[]): Promise<string> {
  const bytes = new TextEncoder().encode(JSON.stringify(parts));
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", bytes));
  return Array.from(digest.slice(0, 8), (it) => it.toString(16).padStart(2, "0")).join("");
}

function refersTo(node: unknown, fields: string[], name: string): boolean {
  if (typeof node !== "object" || node === null) return false;
  return Object.entries(node).some(([key, value]) => (fields.includes(key) ? (value?.secretName ?? value?.name) === name : refersTo(value, fields, name)));
}

hook<Settings>("observe", { beforeHelm: 10, schedule: [{ name: "refresh", crontab: "@every 30s" }] }, async (ctx) => {
  for (const watched of ctx.settings.objects) {
    const object = get({ apiVersion: "v1", ...watched });
    // New Pods could not start without the object, so its deletion restarts nothing.
    if (!object) continue;
    const known = ctx.values.get<Observed>(pointerOf(watched));
    const salt = known?.salt ?? object.metadata.uid;
    const digest = await digestOf(salt, object.data, object.binaryData);
    const isKeyed = digest === known?.digest ? known.keyed : watched.kind === "Secret";
    ctx.values.set(pointerOf(watched), { salt, digest, ...(isKeyed && { keyed: true }) });
  }
});

/** Nothing if something else fills the object, or if it has a secret that this extension may not read. */
function dataOf(rendered?: KubernetesObject): unknown[] | undefined {
  const data = [rendered?.data, rendered?.binaryData, rendered?.stringData];
  return data.some((it) => Object.values(it ?? {}).some(Boolean)) && !/\(redacted:\d+\)/.test(JSON.stringify(data)) ? data : undefined;
}

hook<Settings>("annotate", { afterRender: 10 }, async (ctx) => {
  const local = ctx.rendered().filter((it) => (it.metadata.namespace || ctx.instance.namespace) === ctx.instance.namespace);
  // It is the same in each render of a release.
  const salt = crypto.randomUUID();
  const digests = new Map<KubernetesObject, string[]>();
  for (const watched of ctx.settings.objects) {
    const { kind, name } = watched;
    const users = local.filter((it) => WORKLOADS.includes(it.kind) && refersTo(it.spec, REFERENCES[kind], name));
    if (users.length === 0 && !ctx.settings.optional) {
      throw new Error(`no Deployment, StatefulSet or DaemonSet uses ${kind} ${name}; correct its name, or set \`optional: true\``);
    }
    // What the release itself writes restarts its workloads in the same revision.
    const data = dataOf(local.find((it) => it.kind === kind && it.metadata.name === name));
    const observed = ctx.values.get<Observed>(pointerOf(watched));
    const ofCluster = observed?.keyed ? await digestOf(salt, observed.digest) : observed?.digest;
    const digest = data ? await digestOf(kind === "Secret" && salt, data) : ofCluster;
    if (digest) users.forEach((user) => digests.set(user, [...(digests.get(user) ?? []), digest]));
  }
  for (const [workload, all] of digests) {
    ctx.patches.mergePatch(workload, { spec: { template: { metadata: { annotations: { [ANNOTATION]: all.join() } } } } });
  }
});
