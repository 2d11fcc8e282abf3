/** Adds what the errors of QuickJS lack: the name of a missing function, and the callers of an async function. */

import { type Frame, parseStack, stackOf, tracer } from "../../../typescript/engine/trace.ts";
import { native } from "./bridge.ts";
import { loadedCode } from "./modules.ts";

/** Promises whose origin is noted. Each costs a stack trace. */
const TRACKED_MAX = 5000;
/** Characters that are searched for the start of a call. */
const CALL_LENGTH_MAX = 4000;
const REMEDIES: Partial<Record<string, string>> = {
  Buffer: "use barbless/base64 or TextEncoder",
  Intl: "hooks have no locale data",
  process: "hooks have no environment; use ctx.settings or ctx.values",
  require: "use import",
  hook: 'import it from "barbless"',
  requestPermissions: 'import it from "barbless"',
};

const stackProperty = Object.getOwnPropertyDescriptor(Error.prototype, "stack");
let origins: { promise: Promise<unknown>; origin: Error }[] = [];
let pruneAt = 16;
let tracked = 0;

export function trackPromise(promise: Promise<unknown>): void {
  if (++tracked === TRACKED_MAX) native.trackPromises(false);
  if (origins.push({ promise, origin: new Error() }) < pruneAt) return;
  origins = origins.filter((it) => native.rejectionOf(it.promise) !== undefined);
  pruneAt = 2 * origins.length + 16;
}

/** `Error.captureStackTrace` defines an own property. A copy of another error's `stack` has no columns, and is translated already. */
function ownFrames(error: Error): Frame[] {
  const captured = parseStack(Object.getOwnPropertyDescriptor(error, "stack")?.value).filter((it) => it.position.column > 0);
  return captured.length > 0 ? captured : parseStack(stackProperty?.get?.call(error));
}

/** QuickJS gives the position of the last argument that it has evaluated, so each call around that is a candidate. */
function calleesAt({ file, line, column }: Frame["position"]): string[] {
  const lines = loadedCode.get(file)?.split("\n") ?? [];
  const rest = /^[\w$.?]*\(?/.exec(lines[line - 1]?.slice(column - 1) ?? "")?.[0] ?? "";
  let text = [...lines.slice(0, line - 1), (lines[line - 1] ?? "").slice(0, column - 1) + rest].join("\n").slice(-CALL_LENGTH_MAX);
  text = text.replace(/"[^"\n]*"|'[^'\n]*'|\/\/.*/g, "…");
  // Closed brackets are not around the position.
  for (let longer = ""; longer !== text; text = text.replace(/[([{][^()[\]{}]*[)\]}]/g, "…")) longer = text;
  const statement = text.split(/;|=>|…\s*\{/).at(-1) ?? "";
  const callees = Array.from(statement.matchAll(/([\w$.?…]+)\(/g), ([, callee]) => callee.replace(/^\.{3}/, "").replaceAll("…", "(...)"));
  return callees.filter((it) => !["if", "for", "while", "switch", "return", "await"].includes(it)).reverse();
}

function completeMessage(error: Error, frame?: Frame): void {
  const remedy = error instanceof ReferenceError && REMEDIES[/^(\w+) is not defined$/.exec(error.message)?.[1] ?? ""];
  if (remedy) error.message += `; ${remedy}`;
  const callees = error.message === "not a function" && frame ? calleesAt(frame.position) : [];
  if (callees.length > 0) error.message = `${callees.join(" or ")} is not a function`;
}

function framesOf(error: Error): Frame[] {
  const frames = ownFrames(error);
  completeMessage(error, frames.at(0));
  // Each async function that the error has passed has a promise that was made by its caller.
  const passed = origins.filter((it) => native.rejectionOf(it.promise) === error).reverse();
  for (const frame of passed.flatMap((it) => ownFrames(it.origin))) {
    if (!frames.some((it) => it.location === frame.location)) frames.push({ ...frame, name: `async ${frame.name}` });
  }
  return frames;
}

export function completeErrors(): void {
  Object.assign(Error, { stackTraceLimit: 64 });
  tracer.framesOf = framesOf;
  Object.defineProperty(Error.prototype, "stack", {
    ...stackProperty,
    get(this: unknown) {
      return stackProperty?.get?.call(this) === undefined ? undefined : stackOf(this);
    },
  });
}
