import { type ObjectRef, hook } from "barbless";
import { decode } from "barbless/base64";
import { get } from "barbless/cluster";

interface Source extends ObjectRef {
  field: string;
  to: string;
  optional: boolean;
}

function read(source: Source): unknown {
  const keys = source.field.split("/").slice(1).map((key) => key.replaceAll("~1", "/").replaceAll("~0", "~"));
  const value = keys.reduce<unknown>((node, key) => (node as Record<string, unknown> | undefined)?.[key], get(source)) ?? undefined;
  if (source.kind !== "Secret" || keys[0] !== "data" || typeof value !== "string") return value;
  return decode(value);
}

hook<{ values: Source[] }>("read", { beforeHelm: 10, schedule: [{ name: "refresh", crontab: "@every 1m" }] }, (ctx) => {
  for (const source of ctx.settings.values) {
    const value = read(source);
    if (value !== undefined) ctx.values.set(source.to, value);
    // A value that was read earlier stays: an absent object is no reason to change the release.
    else if (!source.optional && ctx.binding === "beforeHelm") return ctx.notYet(`${source.kind} ${source.name} has no ${source.field}`);
  }
});
