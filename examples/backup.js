// The hooks of backup/ in JavaScript. backup.hooks.yaml attaches them.
import { hook } from "barbless";

const label = { type: "string", description: "Starts the name of the Job.", pattern: "^[a-z]{1,12}$", default: "manual" };

hook(
  "backup",
  {
    beforeApply: 0,
    actions: [{ name: "backup", description: "Back up the notes now.", parameters: { type: "object", properties: { label } } }],
  },
  (ctx) => {
    if (ctx.trigger === "beforeApply" && ctx.plan().action === "Install") return;
    ctx.runJob(backupJob(ctx.instance.name, ctx.trigger === "action" ? ctx.action().parameters.label : "before"));
  },
);

hook(
  "scheduled",
  { fromSettings: ({ settings }) => (settings.schedule ? { schedule: [{ name: "regular", crontab: `${settings.schedule}` }] } : {}) },
  (ctx) => void ctx.runJob(backupJob(ctx.instance.name, "at")),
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
