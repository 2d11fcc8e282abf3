import { checkSettings, hook } from "barbless";
import { ensure } from "barbless/certificates";
import { get, list } from "barbless/cluster";
import { runHook, runSettingsChecks } from "barbless/testing";
import { expect, test } from "vitest";

const secret = (name: string, role: string) => ({ apiVersion: "v1", kind: "Secret", metadata: { name, labels: { role } } });

hook("copy", { kubernetes: [{ name: "inputs", apiVersion: "v1", kind: "ConfigMap" }] }, async (ctx) => {
  const response = await fetch("https://api.example.com/", { method: "POST", body: "ping" });
  ctx.values.set("/internal", {
    inputs: ctx.snapshot("inputs"),
    listed: list("v1", "Secret", { labelSelector: "role in (a,c),!old" }).map((it) => it.metadata.name),
    isMissing: get({ apiVersion: "v1", kind: "Secret", name: "third" }) === undefined,
    body: await response.text(),
    leaf: ensure(undefined, { commonName: "web" }).leaf.certificate,
  });
  ctx.patches.delete({ apiVersion: "v1", kind: "Secret", name: "first" });
  ctx.log.info("copied", { count: 1 });
});

checkSettings<{ size: number }>(({ size }) => {
  if (size > 1) throw new Error("too large");
  return ["small"];
});

test("a run uses the cluster and the responses of the test", async () => {
  const result = await runHook("copy", { cluster: [secret("first", "a"), secret("second", "b")], http: ({ body }) => ({ body: `${body} pong` }) });
  expect(result.values.internal).toEqual({ inputs: [], listed: ["first"], isMissing: true, body: "ping pong", leaf: "certificate of web" });
  expect(result.operations).toEqual([{ operation: "DeleteInBackground", apiVersion: "v1", kind: "Secret", name: "first" }]);
  expect(result.logs).toEqual([{ level: "info", message: "copied", fields: { count: "1" } }]);
});

test("a request without a response fails", async () => {
  await expect(runHook("copy")).rejects.toThrow("the test has no response");
});

test("settings checks", async () => {
  expect(await runSettingsChecks({ size: 1 })).toEqual(["small"]);
  await expect(runSettingsChecks({ size: 2 })).rejects.toThrow("too large");
});
