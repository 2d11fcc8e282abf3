import { hook } from "barbless";
import { groupBy } from "lodash-es";
import forge from "node-forge";
import semver from "semver";
import YAML from "yaml";
import { z } from "zod";

hook<{ action: string }>("libraries", { beforeHelm: 10 }, ({ settings, values }) => {
  if (settings.action === "crash") z.object({ port: z.number() }).parse({ port: "80" });
  const cipher = forge.cipher.createCipher("AES-ECB", forge.util.hexToBytes("000102030405060708090a0b0c0d0e0f"));
  cipher.start();
  cipher.update(forge.util.createBuffer(forge.util.hexToBytes("00112233445566778899aabbccddeeff")));
  values.set("/internal", {
    zod: [z.emoji().safeParse("🦀").success, z.url().safeParse("https://example.com").success, z.email().safeParse("a").success],
    yaml: YAML.stringify(YAML.parse("a: &list [1]\nb: *list").b),
    lodash: groupBy([1.1, 2.2, 1.3], Math.floor),
    semver: semver.maxSatisfying(["1.2.3", "1.10.0", "2.0.0"], "^1.2"),
    forge: [cipher.output.toHex(), forge.random.getBytesSync(16).length],
  });
});
