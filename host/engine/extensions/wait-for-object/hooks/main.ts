import { type ObjectRef, RequestError, hook } from "barbless";
import { get } from "barbless/cluster";

interface Awaited extends ObjectRef {
  condition?: string;
}

interface Observed {
  metadata: { generation?: number; deletionTimestamp?: string };
  status?: { observedGeneration?: number; conditions?: { type: string; status: string; observedGeneration?: number }[] };
}

function find(target: ObjectRef): Observed | undefined {
  try {
    return get<Observed>(target);
  } catch (error) {
    // Its CRD may come with the object.
    if (error instanceof RequestError && error.code === "kind-not-served") return undefined;
    throw error;
  }
}

function obstacle(awaited: Awaited): string | undefined {
  const object = find(awaited);
  if (!object || object.metadata.deletionTimestamp) return "does not exist";
  if (!awaited.condition) return undefined;
  const condition = object.status?.conditions?.find((it) => it.type === awaited.condition);
  const observed = condition?.observedGeneration ?? object.status?.observedGeneration ?? Infinity;
  return condition?.status === "True" && observed >= (object.metadata.generation ?? 0) ? undefined : `is not ${awaited.condition}`;
}

hook<{ objects: Awaited[] }>("wait", { beforeHelm: 10 }, (ctx) => {
  for (const awaited of ctx.settings.objects) {
    const why = obstacle(awaited);
    if (why) return ctx.notYet(`${awaited.kind} ${awaited.name} ${why}`);
  }
});
