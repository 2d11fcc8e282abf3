import { hook } from "barbless";
import * as base64 from "barbless/base64";
import { hash, hmac, sha256 } from "barbless/hash";
import * as quantity from "barbless/quantity";
import * as semver from "barbless/semver";
import * as yaml from "barbless/yaml";

const CONFIG = "# why\nmode: 0644\non: yes\nversion: 1.10\nid: 9223372036854775807\nlevel: info # note\nhosts:\n  - a: no\nold: 1\n";

const actions: Record<string, () => unknown> = {
  base64: () => [base64.encode("grüße"), base64.decode("Z3LDvMOfZQ=="), base64.decode(base64.encode("ab€".repeat(5000))).length],
  hash: () => [sha256("abc"), hash("md5", "abc", "base64"), hmac("sha256", "Jefe", "what do ya want for nothing?")],
  hidden: () => sha256('{"password":"(redacted:0)"}'),
  semver: () => [["1.10.0", "v1.9.4", "1.10.0-rc.1"].sort(semver.compare), semver.satisfies("1.2.3", ">=1.2 <2"), semver.isValid("latest")],
  latest: () => semver.satisfies("latest", "*"),
  quantity: () => [
    quantity.add("1.2Gi", 0), quantity.add("1Gi", "512Mi"), quantity.subtract(1, "250m"), quantity.multiply("100m", 1.5),
    quantity.multiply("1Gi", 0.75), quantity.compare("1e3", "1k"), quantity.compare("1Ki", "1k"), quantity.toNumber("500m"),
  ],
  yaml: () => [yaml.parseAll("a: &a {b: 1}\nc: {<<: *a}\n---\n---\n[2]"), yaml.stringify({ on: "no", id: yaml.parse(CONFIG).id, mode: "0644" })],
  edit: () =>
    yaml.edit(CONFIG, (config) => {
      config.level = "off";
      config.hosts.unshift({ b: 2 });
      delete config.old;
      config.ratio = 0.5;
    }),
  anchor: () => yaml.edit("a: &a {b: 1}\nc: *a", (it) => (it.a.b = 2)),
  invalid: () => yaml.parse("a: 1\nsecret: [hunter2"),
};

hook("libraries", { beforeHelm: 30 }, ({ settings, values }) => values.set("/internal/library", actions[settings.action]?.() ?? "nothing"));
