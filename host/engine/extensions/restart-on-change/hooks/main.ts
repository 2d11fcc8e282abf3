import { type KubernetesObject, hook } from "barbless";
import { get } from "barbless/cluster";

interface Settings {
  objects: { kind: "Secret" | "ConfigMap"; name: string }[];
}

const WORKLOADS = ["Deployment", "StatefulSet", "DaemonSet"];
const ANNOTATION = "packages.deckhouse.io/restart-on-change";
/** The fields of a Pod that refer to each kind. */
const REFERENCES = { Secret: ["secret", "secretRef", "secretKeyRef"], ConfigMap: ["configMap", "configMapRef", "configMapKeyRef"] };

const pointerOf = ({ kind, name }: Settings["objects"][number]) => `/restartOnChange/${kind}.${name}`;

/** With the UID in it, readers of the annotation cannot test guesses at the data. */
async function digestOf(object: KubernetesObject): Promise<string> {
  const bytes = new TextEncoder().encode(JSON.stringify([object.metadata.uid, object.data, object.binaryData]));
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
    if (object) ctx.values.set(pointerOf(watched), { digest: await digestOf(object) });
  }
});

hook<Settings>("annotate", { afterRender: 10 }, (ctx) => {
  for (const { apiVersion, kind, metadata, spec } of ctx.rendered().filter((it) => WORKLOADS.includes(it.kind))) {
    const used = ctx.settings.objects.filter((it) => refersTo(spec, REFERENCES[it.kind], it.name));
    const digests = used.map((it) => ctx.values.get<string>(`${pointerOf(it)}/digest`)).filter(Boolean);
    if (digests.length === 0) continue;
    const patch = { spec: { template: { metadata: { annotations: { [ANNOTATION]: digests.join() } } } } };
    ctx.patches.mergePatch({ apiVersion, kind, name: metadata.name, namespace: metadata.namespace }, patch);
  }
});
