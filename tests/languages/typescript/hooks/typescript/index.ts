import { type Bindings, RequestError, checkSettings, hook } from "barbless";
import * as certificates from "barbless/certificates";
import { get, list } from "barbless/cluster";
import { send } from "barbless/http";
import * as passwordHashes from "barbless/password-hashes";

const bindings: Bindings = {
  beforeHelm: 10,
  kubernetes: [
    { name: "inputs", apiVersion: "v1", kind: "ConfigMap", jqFilter: ".data.word", labelSelector: { matchLabels: { role: "input" } } },
  ],
};

const configMap = (name: string) => ({ apiVersion: "v1", kind: "ConfigMap", metadata: { name } });
const target = (name: string, kind = "ConfigMap") => ({ apiVersion: "v1", kind, name });

hook<Record<"action" | "url" | "method" | "text" | "token", string>>("conformance", bindings, async (ctx) => {
  const set = (name: string, value: unknown) => ctx.values.set(`/internal/${name}`, value);
  const { patches, settings } = ctx;
  await Promise.resolve();
  switch (settings.action) {
    case "values": {
      const words = ctx.snapshot<string>("inputs");
      set("words", words);
      set("copy", ctx.values.get("/internal/kept") ?? "");
      ctx.values.remove("/internal/old");
      ctx.log.info("collected", { count: words.length });
      ctx.metrics.add("conformance_runs", 1, { a: "b" });
      return ctx.metrics.set("conformance_words", words.length);
    }
    case "operations":
      patches.create(configMap("a"));
      patches.createIfNotExists(configMap("b"));
      patches.createOrUpdate(configMap("c"));
      patches.mergePatch(target("a"), { data: { k: "v" } }, { ignoreMissingObject: true });
      patches.jsonPatch(target("a"), [{ op: "remove", path: "/data/k" }]);
      patches.jqPatch(target("b"), '.data.k = "v"');
      return patches.delete(target("c"));
    case "groups":
      ctx.metrics.add("conformance_seen", 1, {}, "nodes");
      ctx.metrics.expire("nodes");
      return ctx.metrics.add("conformance_seen", 2, {}, "nodes");
    case "evict":
      return patches.create({ apiVersion: "policy/v1", kind: "Eviction", metadata: { name: "web-0" } });
    case "error":
      patches.create(configMap("a"));
      throw new Error("the database is not ready");
    case "crash":
      throw new RangeError(`out of range${settings.token}${settings.text}`);
    case "clock":
      return set("now", Math.floor(Date.now() / 1000));
    case "random":
      return set("random", [String(Math.random()), crypto.randomUUID()]);
    case "cluster":
      set("listed", list("v1", "Secret", { labelSelector: "role=input" }).map((it) => it.metadata.name));
      set("found", get(target("b", "Secret")) !== undefined);
      set("missing", get(target("c", "Secret")) === undefined);
      try {
        get({ ...target("c", "Secret"), namespace: "other" });
      } catch (error) {
        set("foreignIsForbidden", error instanceof RequestError && error.code === "forbidden");
      }
      return;
    case "certificates": {
      const spec = { commonName: "web", dnsNames: [ctx.values.get<string>("/internal/dnsName") ?? ""], ipAddresses: ["10.0.0.1"] };
      const tls = certificates.ensure(ctx.values.get("/internal/tls"), spec);
      set("client", certificates.ensureLeaf(tls.ca, ctx.values.get("/internal/client"), { commonName: "client" }));
      return set("tls", tls);
    }
    case "password": {
      const [password = "", hash] = ["password", "hash"].map((name) => ctx.values.get<string>(`/internal/${name}`));
      set("matched", hash !== undefined && passwordHashes.verify(password, hash));
      return set("hash", passwordHashes.ensure(hash, password));
    }
    case "http": {
      const response = send(settings.url, { method: settings.method });
      set("status", response.status);
      set("body", response.text());
    }
  }
});

hook<{ action: string }>("readiness", { readiness: {} }, ({ settings }) => {
  if (settings.action === "error") throw new Error("no replica is available");
});

checkSettings<{ action: string }>(({ action }) => {
  if (action === "rejected") throw new Error("no such action");
});

hook("label", { afterRender: 10 }, (ctx) => {
  for (const object of ctx.rendered().filter((it) => it.kind === "Service")) {
    ctx.patches.createOrUpdate({ ...object, metadata: { ...object.metadata, labels: { team: "shop" } } });
  }
});

hook<{ action: string }>("wait", { schedule: [{ name: "yearly", crontab: "@yearly" }] }, (ctx) => {
  if (ctx.settings.action === "wait") ctx.notYet("the database starts", 7);
});

hook("announce", { afterHelm: 10 }, (ctx) => {
  const { action, previousVersion } = ctx.release();
  if (action === "Upgrade") ctx.setOutput("from", previousVersion);
});
