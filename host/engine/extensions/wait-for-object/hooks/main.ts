import { type ObjectRef, RequestError, hook } from "barbless";
import { get } from "barbless/cluster";

interface Awaited extends ObjectRef {
  condition?: string;
}

interface Observed {
  metadata: { generation?: number; deletionTimestamp?: string };
  status?: { observedGeneration?: number; conditions?: { type: string; status: string; observedGeneration?: number }[] };
  /** The host adds it to an object that is read as `NAME/health`, if its kind has a health check. */
  health?: { status: string; message?: string };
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
  // As in `kubectl wait`, case does not matter, and the status can follow `=`.
  const [type, status = "true"] = awaited.condition.toLowerCase().split("=");
  const conditions = object.status?.conditions ?? [];
  const condition = conditions.find((it) => it.type.toLowerCase() === type);
  if (!condition && status === "true" && ["ready", "healthy"].includes(type)) {
    const health = find({ ...awaited, name: `${awaited.name}/health` })?.health;
    if (health?.status === "Healthy") return undefined;
    if (health) return `is ${health.status}${health.message ? `: ${health.message}` : ""}`;
    if (conditions.length === 0) return `is not ${awaited.condition}: it has no conditions, and its kind has no health check`;
  }
  if (!condition && conditions.length > 0) return `is not ${awaited.condition}; its conditions are ${conditions.map((it) => it.type).join(", ")}`;
  const observed = condition?.observedGeneration ?? object.status?.observedGeneration ?? Infinity;
  return String(condition?.status).toLowerCase() === status && observed >= (object.metadata.generation ?? 0) ? undefined : `is not ${awaited.condition}`;
}

hook<{ objects: Awaited[] }>("wait", { beforeHelm: 10 }, (ctx) => {
  for (const awaited of ctx.settings.objects) {
    const why = obstacle(awaited);
    if (why) return ctx.notYet(`${awaited.kind} ${awaited.name} ${why}`);
  }
});
