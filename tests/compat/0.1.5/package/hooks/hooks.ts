// Hooks written against SDK 0.1.5.
import { checkSettings, hook } from "barbless";
import { get, list } from "barbless/cluster";

checkSettings<{ word: string }>(({ word }) => {
  if (word === "") throw new Error("word is empty");
});

hook<{ word: string }>("token", { beforeHelm: 10 }, (ctx) => {
  ctx.log.info("checking the token", { action: ctx.release().action, time: new Date().toISOString() });
  ctx.log.info("for a change", { task: ctx.task().id, word: ctx.values.base("/word") });
  ctx.values.set("/internal/token", ctx.values.get("/internal/token") ?? crypto.randomUUID());
  ctx.setOutput("word", ctx.settings.word);
});

// Asks the server only once, because it exists only during the recording.
hook("license", { beforeHelm: 20 }, async (ctx) => {
  const input = get({ apiVersion: "v1", kind: "ConfigMap", name: "input" });
  const inputs = list("v1", "ConfigMap", { labelSelector: "example.com/input=true" });
  ctx.metrics.set("listed", inputs.length, {}, "inputs");
  if (ctx.values.get("/internal/license")) return;
  const response = await fetch(input.data.url);
  ctx.values.set("/internal/license", `${inputs.length} ${response.status} ${await response.text()}`);
});
