// The hooks of backup/ in JavaScript. backup.hooks.yaml attaches them.
import { hook } from "barbless";

const label = { type: "string", description: "Starts the name of the Job.", pattern: "^[a-z]{1,12}$", default: "manual" };

hook(
  "backup",
  {
    beforeApply: 0,
    actions: [{ name: "backup", description: "Back up the notes now.", parameters: { type: "object", properties: { label } } }],
    // Only the Jobs of this instance. They never trigger a run.
    fromSettings: ({ instance }) => ({
      kubernetes: [
        {
          name: "jobs",
          apiVersion: "batch/v1",
          kind: "Job",
          labelSelector: { matchLabels: { "packages.deckhouse.io/instance": instance.name } },
          executeHookOnEvent: [],
          executeHookOnSynchronization: false,
        },
      ],
    }),
  },
  (ctx) => {
    if (ctx.trigger === "beforeApply" && ctx.plan().action === "Install") return;
    // The name is the same in each run for one revision or request.
    const name = ctx.trigger === "action" ? `${ctx.action().parameters.label}-${ctx.action().id}` : `before-${ctx.plan().revision}`;
    const job = ctx.snapshot("jobs").find((it) => it.metadata.name.endsWith(name));
    const status = /** @type {{ succeeded?: number, failed?: number } | undefined} */ (job?.status);
    if (status?.succeeded) return;
    if (status?.failed) throw new Error(`Job ${job?.metadata.name} has failed; delete it to try again`);
    if (!job) ctx.patches.createIfNotExists(backupJob(ctx.instance.name, name));
    ctx.notYet(`the backup ${name} is running`, 1);
  },
);

hook(
  "scheduled",
  { fromSettings: ({ settings }) => (settings.schedule ? { schedule: [{ name: "regular", crontab: `${settings.schedule}` }] } : {}) },
  (ctx) => ctx.patches.createIfNotExists(backupJob(ctx.instance.name, `at-${Math.floor(Date.now() / 1000)}`)),
);

hook("report", { onFailure: 0 }, (ctx) => {
  const { revision, reason, message } = ctx.failure();
  const metadata = { name: `${ctx.instance.name}-failure-${revision}` };
  ctx.patches.createIfNotExists({ apiVersion: "v1", kind: "ConfigMap", metadata, data: { reason, message } });
});

/**
 * The Job prints the notes. A real one would upload them.
 * @param {string} instance
 * @param {string} name
 */
function backupJob(instance, name) {
  const envFrom = [{ configMapRef: { name: `${instance}-notes` } }];
  const container = { name: "backup", image: "busybox:1.37", command: ["printenv", "text"], envFrom };
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: { name: `${instance}-${name}`, labels: { "packages.deckhouse.io/instance": instance } },
    spec: {
      backoffLimit: 0,
      ttlSecondsAfterFinished: 3600,
      template: { spec: { restartPolicy: "Never", containers: [container] } },
    },
  };
}
