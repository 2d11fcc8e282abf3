/** Internal. `ctx.runJob`. `guest-sdk/src/task.rs` is the same in Rust. */

import type { Context, KubernetesObject } from "./index.ts";

/** The name of a Job is also a label of its Pods. */
const NAME_MAX = 63;
const TTL_SECONDS_MIN = 3600;
const POLL_SECONDS = 2;

export function runJob(ctx: Context<never>, job: KubernetesObject, find: (name: string) => KubernetesObject | undefined): boolean {
  if (job?.kind !== "Job" || !job.metadata?.name) throw new TypeError("ctx.runJob needs a Job with metadata.name");
  const name = `${job.metadata.name}-${ctx.task().id}`;
  if (job.metadata.name.length > NAME_MAX - 17) throw new RangeError(`ctx.runJob: the name ${job.metadata.name} has more than ${NAME_MAX - 17} characters`);
  if ((job.spec?.ttlSecondsAfterFinished ?? Infinity) < TTL_SECONDS_MIN) {
    throw new RangeError(`ctx.runJob: a deleted Job would run again, so ttlSecondsAfterFinished must be at least ${TTL_SECONDS_MIN}`);
  }
  const live = find(name);
  const conditions: { type: string; status: string; message?: string }[] = live?.status?.conditions ?? [];
  const end = conditions.find((it) => it.status === "True" && (it.type === "Complete" || it.type === "Failed"));
  if (end?.type === "Failed") throw new Error(`Job ${name} has failed: ${end.message ?? ""}; read its log; then request the action again, or delete the Job to let a retry start it`);
  if (end) return true;
  if (!live) ctx.patches.createIfNotExists({ ...job, metadata: { ...job.metadata, name } });
  ctx.notYet(`Job ${name} has not finished`, POLL_SECONDS);
  return false;
}
