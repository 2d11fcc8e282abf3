import { Context, hook } from "barbless";
import regions from "./lib/regions.json" with { type: "json" };
import { regionOf } from "./lib/zones.js";

interface Settings {
  action: string;
}

enum Zone {
  Known = "a",
  Unknown = "moon",
}

function run(ctx: Context<Settings>): void {
  const zone = ctx.settings.action === "crash" ? Zone.Unknown : Zone.Known;
  ctx.values.set("/internal/region", regionOf(regions, zone));
}

hook<Settings>("typed", { beforeHelm: 10 }, run);

hook("events", { kubernetes: [{ name: "inputs", apiVersion: "v1", kind: "ConfigMap", jqFilter: ".data.word" }] }, (ctx) => {
  ctx.values.set("/internal/events", ctx.events<string>());
});
