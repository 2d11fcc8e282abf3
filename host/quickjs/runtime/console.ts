/** `console`, which writes to the log of the run. */

import { textOf } from "../../typescript/sdk/context.ts";
import type { Level } from "../../typescript/sdk/contract/barbless-hooks-log.js";
import { bridge } from "./bridge.ts";

function format([first, ...rest]: unknown[]): string {
  if (typeof first !== "string") return [first, ...rest].map(textOf).join(" ");
  const text = first.replace(/%[sdifjoO]/g, (placeholder) => (rest.length > 0 ? textOf(rest.shift()) : placeholder));
  return [text, ...rest].map(textOf).join(" ");
}

const writer = (level: Level) => (...values: unknown[]) => bridge.log.write(level, values.length > 0 ? format(values) : "", []);
const [debug, info, warn, error] = (["debug", "info", "warn", "error"] as const).map(writer);

export const console = {
  debug,
  trace: debug,
  info,
  log: info,
  dir: info,
  table: info,
  warn,
  error,
  assert: (condition: unknown, ...values: unknown[]) => void (condition || error("Assertion failed:", ...values)),
};
