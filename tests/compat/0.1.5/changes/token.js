// Generates a token, copies it to a Secret of its own, and then waits for a ConfigMap.
import { hook, requestPermissions } from "barbless";
import { get } from "barbless/cluster";

requestPermissions([
  { apiGroups: [""], kinds: ["ConfigMap"], names: ["proceed"], verbs: ["watch"] },
  { apiGroups: [""], kinds: ["Secret"], names: ["first-token"], verbs: ["create"] },
]);

hook("generate", { beforeHelm: 10 }, (ctx) => {
  if (ctx.values.get("/token")) return;
  const token = crypto.randomUUID();
  ctx.values.set("/token", token);
  ctx.patches.createIfNotExists({ apiVersion: "v1", kind: "Secret", metadata: { name: "first-token" }, stringData: { token } });
});

hook("wait", { beforeHelm: 20 }, (ctx) => {
  if (!get({ apiVersion: "v1", kind: "ConfigMap", name: "proceed" })) return ctx.notYet("the ConfigMap is missing", 2);
});
