import { type KubernetesObject, hook } from "barbless";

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

const RESIZE = "packages.deckhouse.io/resize-volumes";

// The release grows the PVCs and replaces the StatefulSet, after all of its checks.
hook<Settings>("render", { afterRender: 10 }, (ctx) => {
  const { statefulSet, claimTemplate, size } = ctx.settings;
  const set = ctx.rendered<StatefulSet>().find((it) => it.kind === "StatefulSet" && it.metadata.name === statefulSet);
  if (!set) throw new Error(`the chart renders no StatefulSet ${statefulSet}`);
  const found = (set.spec.volumeClaimTemplates ?? []).filter((it) => !claimTemplate || it.metadata.name === claimTemplate);
  if (found.length !== 1) throw new Error(`set claimTemplate to the name of a volumeClaimTemplate of StatefulSet ${statefulSet}`);
  found[0].spec.resources.requests.storage = size;
  if (set.apiVersion === "apps/v1") {
    const annotations = (set.metadata.annotations ?? {}) as Record<string, string>;
    const listed = annotations[RESIZE];
    const name = found[0].metadata.name;
    set.metadata.annotations = { ...annotations, [RESIZE]: listed ? `${listed},${name}` : name };
  }
  ctx.patches.createOrUpdate(set);
});
