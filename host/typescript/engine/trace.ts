/** Shows errors with the files and lines of the author's sources. */

import { host } from "../sdk/host.ts";
import { textOf } from "../sdk/text.ts";

/** For each line of a bundle: the index of its file and its line there, or nothing. `build.mjs` writes it as JSON. */
export interface SourceLines {
  files: string[];
  lines: number[][];
}

export interface Frame {
  name: string;
  /** `file:line` in the author's sources. */
  location: string;
  /** In the code that runs. */
  position: { file: string; line: number; column: number };
}

const CAUSES_MAX = 5;
const FRAME = /^(?:\s+at (?:(?<v8>.*?) \()?|(?<mozilla>[^@]*)@)(?<file>.+?):(?<line>\d+)(?::(?<column>\d+))?\)?$/;
const BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
let sourceLines: SourceLines | undefined;

/** The source map of each file that the interpreter has translated from TypeScript. */
export const sourceMaps = new Map<string, string>();

/** The numbers of a segment of a source map. https://tc39.es/ecma426/#sec-base64-vlq */
function numbersOf(segment: string): number[] {
  return Array.from(segment.matchAll(/[g-z0-9+/]*[A-Za-f]/g), ([digits]) => {
    const value = [...digits].reduceRight((sum, digit) => sum * 32 + (BASE64.indexOf(digit) & 31), 0);
    return (value & 1 ? -1 : 1) * (value >> 1);
  });
}

function originalLine(file: string, line: number, column: number): number {
  const sourceMap = sourceMaps.get(file);
  if (!sourceMap) return line;
  let original = 1;
  (JSON.parse(sourceMap) as { mappings: string }).mappings.split(";", line).forEach((segments, index) => {
    let start = 1;
    for (const [position, [columns = 0, , lines = 0]] of segments.split(",").map(numbersOf).entries()) {
      start += columns;
      if (index === line - 1 && position > 0 && start > column) break;
      original += lines;
    }
  });
  return original;
}

/** `file:line`, or nothing for the code of Barbless. */
function locationOf(file: string, line: number, column: number): string | undefined {
  const table = (globalThis as { barblessSourceLines?: string }).barblessSourceLines;
  if (table === undefined) return /^barbless($|[:/])/.test(file) ? undefined : `${file}:${originalLine(file, line, column)}`;
  sourceLines ??= JSON.parse(table) as SourceLines;
  const entry = file.endsWith("bundle.js") ? sourceLines.lines[line - 1] : undefined;
  return entry?.length ? `${sourceLines.files[entry[0]]}:${entry[1]}` : undefined;
}

/** The frames of the author's code in a stack trace of the engine. */
export function parseStack(stack: unknown): Frame[] {
  return (typeof stack === "string" ? stack.split("\n") : []).flatMap((text) => {
    const frame = FRAME.exec(text)?.groups;
    if (!frame) return [];
    const position = { file: frame.file, line: Number(frame.line), column: Number(frame.column) };
    const location = locationOf(position.file, position.line, position.column);
    return location ? [{ name: frame.v8 || frame.mozilla || "<anonymous>", location, position }] : [];
  });
}

/** The interpreter replaces it with one that knows more. */
export const tracer = { framesOf: (error: Error) => parseStack(error.stack) };

const framesOf = (error: unknown) => (error instanceof Error ? tracer.framesOf(error) : []);

/** The error and its stack, as the property `stack` has them in Node.js. */
export function stackOf(error: unknown): string {
  const frames = framesOf(error).map((it) => `\n    at ${it.name} (${it.location})`);
  return textOf(error) + frames.join("");
}

/** The same for an error and its causes. */
export function traceOf(error: unknown, depth = 0): string {
  const hasCause = error instanceof Error && error.cause !== undefined && depth < CAUSES_MAX;
  return stackOf(error) + (hasCause ? `\nCaused by: ${traceOf(error.cause, depth + 1)}` : "");
}

/** One line: the innermost location outside dependencies, and the message. */
export function summaryOf(error: unknown): string {
  const frames = framesOf(error);
  const frame = frames.find((it) => !it.location.includes("node_modules/")) ?? frames.at(0);
  return (frame ? `${frame.location}: ` : "") + textOf(error).replace(/\s*\n\s*/g, " ");
}

/** Writes the error, its stack and its causes to the log of the run. */
export function logTrace(error: unknown): void {
  for (const line of traceOf(error).split("\n")) host.log.write("error", line, []);
}
