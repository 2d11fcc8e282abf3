/** Finds the modules that a program imports: those of the SDK, and its own files. */

import { sourceMaps } from "../../typescript/engine/trace.ts";
import * as certificates from "../../typescript/sdk/certificates.ts";
import * as cluster from "../../typescript/sdk/cluster.ts";
import * as http from "../../typescript/sdk/http.ts";
import * as index from "../../typescript/sdk/index.ts";
import * as passwordHashes from "../../typescript/sdk/password-hashes.ts";
import { bridge, native } from "./bridge.ts";

/** The first line of the script section, as `host/sandbox/src/javascript.rs` writes it. */
interface Program {
  /** The files to run, in order. */
  scripts: string[];
  files: Record<string, string>;
}

export const builtIn: Record<string, object> = {
  barbless: index,
  "barbless/certificates": certificates,
  "barbless/cluster": cluster,
  "barbless/http": http,
  "barbless/password-hashes": passwordHashes,
};

const SUFFIXES = ["", ".ts", ".js", "/index.ts", "/index.js"];
const PROJECT_REMEDY = "use a project with a package.json; see docs/authoring/typescript.md";
let program: Program;

export async function importScripts(): Promise<void> {
  program = JSON.parse(native.decode(bridge.script.source(), true)?.split("\n", 1)[0] || '{"scripts": []}') as Program;
  for (const name of program.scripts) await import(name);
}

export function resolve(base: string, name: string): string {
  if (Object.hasOwn(builtIn, name) || base === "barbless:runtime") return name;
  if (!name.startsWith("./") && !name.startsWith("../")) {
    const remedy = name.startsWith("node:") ? "hooks do not have the modules of Node.js" : `for npm dependencies, ${PROJECT_REMEDY}`;
    throw new ReferenceError(`${base}: cannot import '${name}': ${remedy}`);
  }
  const segments = base.split("/").slice(0, -1);
  for (const segment of name.split("/")) {
    if (segment === ".." && segments.length > 0 && segments.at(-1) !== "..") segments.pop();
    else if (segment !== "." && segment !== "") segments.push(segment);
  }
  const path = segments.join("/");
  const found = [...SUFFIXES.map((suffix) => path + suffix), path.replace(/js$/, "ts")].find((it) => Object.hasOwn(program.files, it));
  if (found === undefined) throw new ReferenceError(`${base}: cannot import '${name}': ${path} is not a script or JSON file of the hooks`);
  return found;
}

export function load(name: string): string {
  if (Object.hasOwn(builtIn, name)) return `export const { ${Object.keys(builtIn[name]).join()} } = barblessBridge.builtIn["${name}"];`;
  const source = program.files[name].replace(/^\uFEFF/, "");
  if (name.endsWith(".json")) return `export default ${JSON.stringify(parseJson(name, source))};`;
  if (!/\.m?ts$/.test(name)) return source;
  try {
    const [code, sourceMap] = native.stripTypes(source);
    sourceMaps.set(name, sourceMap);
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
