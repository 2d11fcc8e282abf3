import { type KubernetesObject, hook } from "barbless";
import { get, list } from "barbless/cluster";

interface Settings {
  statefulSet: string;
  claimTemplate?: string;
  size: string;
}

interface Claim extends KubernetesObject {
  spec: { resources: { requests: { storage: string } } };
}

interface StatefulSet extends KubernetesObject {
  spec: { volumeClaimTemplates?: Claim[] };
}

function bytesOf(quantity: string): number {
  const [, number, prefix, binary] = /^(.*?)([kKMGTPE]?)(i?)$/.exec(String(quantity)) ?? [];
  const bytes = Number(number) * (binary ? 1024 : 1000) ** (prefix ? "KMGTPE".indexOf(prefix.toUpperCase()) + 1 : 0);
  if (Number.isNaN(bytes)) throw new Error(`cannot compare the size ${quantity}`);
  return bytes;
}

function templateOf(set: StatefulSet, { claimTemplate }: Settings): Claim {
  const found = (set.spec.volumeClaimTemplates ?? []).filter((it) => !claimTemplate || it.metadata.name === claimTemplate);
  if (found.length !== 1) throw new Error(`set claimTemplate to the name of a volumeClaimTemplate of StatefulSet ${set.metadata.name}`);
  return found[0];
}

// Each run takes one step, so that the StatefulSet goes only after all its claims have accepted the size.
hook<Settings>("grow", { beforeHelm: 10 }, (ctx) => {
  const { statefulSet, size } = ctx.settings;
  const target = { apiVersion: "apps/v1", kind: "StatefulSet", name: statefulSet };
  const set = get<StatefulSet>(target);
  if (!set) return;
  if (set.metadata.deletionTimestamp) return ctx.notYet(`StatefulSet ${statefulSet} is releasing its Pods`, 1);
  const template = templateOf(set, ctx.settings);
  const current = template.spec.resources.requests.storage;
  if (bytesOf(current) === bytesOf(size)) return;
  if (bytesOf(current) > bytesOf(size)) throw new Error(`the volumes of StatefulSet ${statefulSet} have ${current} and cannot shrink to ${size}`);

  const prefix = `${template.metadata.name}-${statefulSet}-`;
  const isOwn = ({ metadata }: Claim) => metadata.name.startsWith(prefix) && /^\d+$/.test(metadata.name.slice(prefix.length));
  const small = list<Claim>("v1", "PersistentVolumeClaim").filter((it) => isOwn(it) && bytesOf(it.spec.resources.requests.storage) < bytesOf(size));
  for (const { apiVersion, kind, metadata } of small) {
    ctx.patches.mergePatch({ apiVersion, kind, name: metadata.name }, { spec: { resources: { requests: { storage: size } } } });
  }
  if (small.length > 0) return ctx.notYet(`growing ${small.length} claims to ${size}`, 1);
  // Claim templates are immutable. The release creates the StatefulSet again, and that adopts the running Pods.
  ctx.patches.delete(target, { propagation: "Orphan" });
  ctx.notYet(`replacing StatefulSet ${statefulSet}`, 1);
});

hook<Settings>("render", { afterRender: 10 }, (ctx) => {
  const set = ctx.rendered<StatefulSet>().find((it) => it.kind === "StatefulSet" && it.metadata.name === ctx.settings.statefulSet);
  if (!set) throw new Error(`the chart renders no StatefulSet ${ctx.settings.statefulSet}`);
  templateOf(set, ctx.settings).spec.resources.requests.storage = ctx.settings.size;
  ctx.patches.createOrUpdate(set);
});
