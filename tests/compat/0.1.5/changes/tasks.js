// An action and a schedule. Each task waits for a ConfigMap, and then writes its ID to another.
import { hook, requestPermissions } from "barbless";
import { get } from "barbless/cluster";

requestPermissions([{ apiGroups: [""], kinds: ["ConfigMap"], verbs: ["watch", "create"] }]);

function work(ctx) {
  const { id } = ctx.task();
  ctx.patches.createIfNotExists({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "first-task" }, data: { id } });
  if (!get({ apiVersion: "v1", kind: "ConfigMap", name: "proceed" })) return ctx.notYet("the ConfigMap is missing", 2);
  const data = { id, note: ctx.trigger === "action" ? ctx.action().parameters.note : "" };
  ctx.patches.create({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: `done-${id}`, labels: { done: "yes" } }, data });
}

hook("copy", { actions: [{ name: "copy", parameters: { type: "object", properties: { note: { type: "string" } } } }] }, work);

hook(
  "regular",
  { fromSettings: ({ settings }) => (settings.crontab ? { schedule: [{ name: "regular", crontab: settings.crontab }] } : {}) },
  work,
);
