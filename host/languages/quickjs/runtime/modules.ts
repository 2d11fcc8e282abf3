/** Finds the modules that a program imports: those of the SDK, and its own files. */

import { type ScriptOptions, attachment } from "../../../typescript/engine/attachment.ts";
import { sourceMaps } from "../../../typescript/engine/trace.ts";
import * as base64 from "../../../typescript/sdk/base64.ts";
import * as certificates from "../../../typescript/sdk/certificates.ts";
import * as cluster from "../../../typescript/sdk/cluster.ts";
import * as hash from "../../../typescript/sdk/hash.ts";
import * as http from "../../../typescript/sdk/http.ts";
import * as index from "../../../typescript/sdk/index.ts";
import * as passwordHashes from "../../../typescript/sdk/password-hashes.ts";
import * as quantity from "../../../typescript/sdk/quantity.ts";
import * as semver from "../../../typescript/sdk/semver.ts";
import * as yaml from "../../../typescript/sdk/yaml.ts";
import { bridge, native } from "./bridge.ts";

/** The first line of the script section, as `host/sandbox/src/javascript.rs` writes it. */
interface Program {
  /** The files to run, in order. */
  scripts: string[];
  files: Record<string, string>;
  /** Set for an attachment. */
  attachment?: ScriptOptions;
}

export const builtIn: Record<string, object> = {
  barbless: index,
  "barbless/base64": base64,
  "barbless/certificates": certificates,
  "barbless/cluster": cluster,
  "barbless/hash": hash,
  "barbless/http": http,
  "barbless/password-hashes": passwordHashes,
  "barbless/quantity": quantity,
  "barbless/semver": semver,
  "barbless/yaml": yaml,
};

const SUFFIXES = ["", ".ts", ".js", "/index.ts", "/index.js"];
const PROJECT_REMEDY = "use a project with a package.json, as `barbless new NAME --lang typescript` writes it";
const REPLACEMENTS: Partial<Record<string, string>> = { buffer: "base64", crypto: "hash", "js-yaml": "yaml", semver: "semver", yaml: "yaml" };
let program: Program;

/** The JavaScript of each file that has been imported. */
export const loadedCode = new Map<string, string>();

/** Whether the program can have stack traces across promises. */
export function isAsync(): boolean {
  return [...loadedCode.values()].some((code) => code.includes("async") || code.includes("fetch"));
}

export async function importScripts(): Promise<void> {
  program = JSON.parse(native.decode(bridge.script.source(), true)?.split("\n", 1)[0] || '{"scripts": []}') as Program;
  attachment.options = program.attachment;
  for (const name of program.scripts) await import(name);
  if (index.permissionRequests.length === Number(program.attachment?.requestsPermissions ?? false)) return;
  if (!program.attachment) throw new TypeError("requestPermissions is for attached scripts; a package has `permissions` in package.yaml");
  throw new TypeError(`${program.scripts[0]}: call requestPermissions once, in this file, at the top level and at the start of a line; to disable it, use //`);
}

function remedyFor(name: string): string {
  const replacement = REPLACEMENTS[name.replace(/^node:/, "")];
  if (replacement) return `use barbless/${replacement}`;
  if (name.startsWith("barbless")) return `the modules of the SDK are ${Object.keys(builtIn).join(", ")}`;
  if (name.startsWith("node:")) return "hooks do not have the modules of Node.js";
  if (!program.attachment) return `for npm dependencies, ${PROJECT_REMEDY}`;
  return "bundle an npm library into a file beside the script, with `esbuild --bundle --format=esm`, and import that file";
}

export function resolve(base: string, name: string): string {
  if (Object.hasOwn(builtIn, name) || base === "barbless:runtime") return name;
  if (!name.startsWith("./") && !name.startsWith("../")) throw new ReferenceError(`${base}: cannot import '${name}': ${remedyFor(name)}`);
  const segments = base.split("/").slice(0, -1);
  for (const segment of name.split("/")) {
    if (segment === ".." && segments.length > 0 && segments.at(-1) !== "..") segments.pop();
    else if (segment !== "." && segment !== "") segments.push(segment);
  }
  const path = segments.join("/");
  const found = [...SUFFIXES.map((suffix) => path + suffix), path.replace(/js$/, "ts")].find((it) => Object.hasOwn(program.files, it));
  if (found !== undefined) return found;
  const why = program.attachment ? "was not attached; it must be a script or JSON file that exists" : "is not a script or JSON file of the hooks";
  throw new ReferenceError(`${base}: cannot import '${name}': ${path} ${why}`);
}

export function load(name: string): string {
  if (Object.hasOwn(builtIn, name)) return `export const { ${Object.keys(builtIn[name]).join()} } = barblessBridge.builtIn["${name}"];`;
  const source = program.files[name].replace(/^\uFEFF/, "");
  if (name.endsWith(".json")) return `export default ${JSON.stringify(parseJson(name, source))};`;
  if (/\.m?ts$/i.test(name)) return withoutTypes(name, source);
  loadedCode.set(name, source);
  return source;
}

/** For a file that does not parse. An attached script can have types whatever its name is. */
export function loadAgain(name: string, error: unknown): string {
  if (!program.attachment || name !== program.scripts[0] || !(error instanceof SyntaxError)) throw error;
  return withoutTypes(name, program.files[name]);
}

function withoutTypes(name: string, source: string): string {
  try {
    const [code, sourceMap] = native.stripTypes(source);
    sourceMaps.set(name, sourceMap);
    loadedCode.set(name, code);
    return code;
  } catch (error) {
    const { payload } = error as { payload?: [string, string] };
    if (!payload) throw error;
    throw new SyntaxError(`${name}:${payload[0]}: ${payload[1]}`);
  }
}

function parseJson(name: string, source: string): unknown {
  try {
    return JSON.parse(source);
  } catch (error) {
    throw new SyntaxError(`${name}: ${(error as Error).message}`);
  }
}
