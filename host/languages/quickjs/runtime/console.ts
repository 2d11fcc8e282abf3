/** `console`, which writes to the log of the run. https://console.spec.whatwg.org/ */

import { traceOf } from "../../../typescript/engine/trace.ts";
import type { Level } from "../../../typescript/sdk/contract/barbless-hooks-log.js";
import { textOf } from "../../../typescript/sdk/text.ts";
import { bridge } from "./bridge.ts";

const show = (value: unknown) => (value instanceof Error ? traceOf(value) : textOf(value));
const SPECIFIERS: Partial<Record<string, (value: never) => unknown>> = { "%d": Number, "%i": parseInt, "%f": parseFloat, "%j": JSON.stringify, "%c": () => "" };
const counts = new Map<string, number>();
const starts = new Map<string, number>();
let indent = "";

function format([first, ...rest]: unknown[]): string {
  if (typeof first !== "string" || rest.length === 0) return [first, ...rest].map(show).join(" ");
  const text = first.replace(/%[%sdifjoOc]/g, (specifier) => {
    if (specifier === "%%") return "%";
    return rest.length > 0 ? String((SPECIFIERS[specifier] ?? show)(rest.shift() as never)) : specifier;
  });
  return [text, ...rest].map(show).join(" ");
}

const writer = (level: Level) => (...values: unknown[]) => bridge.log.write(level, indent + (values.length > 0 ? format(values) : ""), []);
const [debug, info, warn, error] = (["debug", "info", "warn", "error"] as const).map(writer);

function timeLog(label = "default", ...values: unknown[]): void {
  const start = starts.get(label);
  if (start === undefined) warn(`No such label '${label}'`);
  else info("%s: %dms", label, Date.now() - start, ...values);
}

function group(...values: unknown[]): void {
  if (values.length > 0) info(...values);
  indent += "  ";
}

/** Writes to the log of the run. Objects and tables are shown as JSON. */
export const console = {
  debug,
  info,
  log: info,
  dir: (...values: unknown[]) => info(values[0]),
  table: (...values: unknown[]) => info(values[0]),
  warn,
  error,
  trace: (...values: unknown[]) => error(Object.assign(new Error(values.length > 0 ? format(values) : ""), { name: "Trace" })),
  assert: (condition: unknown, ...values: unknown[]) => void (condition || error("Assertion failed:", ...values)),
  count(label = "default") {
    counts.set(label, (counts.get(label) ?? 0) + 1);
    info(`${label}: ${counts.get(label)}`);
  },
  countReset: (label = "default") => void counts.delete(label),
  group: (...values: unknown[]) => group(...values),
  groupCollapsed: (...values: unknown[]) => group(...values),
  groupEnd: () => void (indent = indent.slice(2)),
  time: (label = "default") => void starts.set(label, Date.now()),
  timeLog: (label?: string, ...values: unknown[]) => timeLog(label, ...values),
  timeEnd(label = "default") {
    timeLog(label);
    starts.delete(label);
  },
};
