// Bundles a JavaScript or TypeScript project. `barbless build` runs it in the project's folder.
//
// Usage: node build.mjs WORK TOOLS PREFIX
//
// WORK holds wit/. It receives bundle.js and source-lines.js for QuickJS, or component.wasm for SpiderMonkey. TOOLS is a
// cache folder. PREFIX is the project's folder in the package.

import fs from "node:fs";
import { SourceMap } from "node:module";
import path from "node:path";
import process from "node:process";
import { installDependencies, installTools } from "./npm.mjs";

/** @typedef {import("./engine/trace.ts").SourceLines} SourceLines */
/** @typedef {{ code: string, table: SourceLines, inputs: string[], used: string[] }} Bundle */

const [work, tools, prefix] = process.argv.slice(2);
const here = import.meta.dirname;
/** The modules of the SDK that call an interface of the same name. */
const INTERFACES = ["certificates", "cluster", "http", "password-hashes"];
const MODULES = [...INTERFACES, "base64", "hash", "quantity", "semver", "yaml"];
/** Uses of the web APIs that only SpiderMonkey has. */
const SPIDERMONKEY_API =
  /\b(?:new|extends) (Blob|File|FormData|(Custom)?Event|EventTarget|(Readable|Writable|Transform|Compression|Decompression)Stream)\b|\bsubtle\.(sign|verify|importKey)\(|\bnew TextDecoder\(["'](?![uU][tT][fF]-?8)/;

/** @type {(project: Bundle) => boolean} */
function needsSpiderMonkey({ code, table }) {
  return code.split("\n").some((text, line) => {
    const use = /^\s*(\*|\/[/*])/.test(text) ? null : SPIDERMONKEY_API.exec(text);
    // A library that tests for a class can do without it.
    const isOptional = use?.[1] && table.files[table.lines[line][0]]?.includes("node_modules/") && code.includes(`typeof ${use[1]} `);
    return use && !isOptional;
  });
}

/** The statement that gives `engine/trace.ts` the table. @type {(table: SourceLines) => string} */
const statementOf = (table) => `globalThis.barblessSourceLines = ${JSON.stringify(JSON.stringify(table))};\n`;

/** @type {(code: string, map: string) => SourceLines} */
function sourceLines(code, map) {
  const sourceMap = new SourceMap(JSON.parse(map));
  /** @type {Map<string, number>} */
  const files = new Map();
  const lines = code.split("\n").map((text, line) => {
    const entry = sourceMap.findEntry(line, text.length);
    // A module that a `browser` field disables has no source.
    const source = "originalSource" in entry && entry.generatedLine === line ? entry.originalSource : undefined;
    if (!source || source === "<stdin>" || path.resolve(source).startsWith(here + path.sep)) return [];
    const file = path.posix.join(prefix, source);
    const index = files.get(file) ?? files.size;
    files.set(file, index);
    return [index, /** @type {{ originalLine: number }} */ (entry).originalLine + 1];
  });
  return { files: [...files.keys()], lines };
}

/** @type {(contents: string, options: object) => Promise<Bundle>} */
async function bundle(contents, options) {
  const esbuild = await installTools(here, tools).load("esbuild/lib/main.js");
  const result = await esbuild.build({
    stdin: { contents, resolveDir: process.cwd() },
    bundle: true, format: "esm", platform: "browser", target: "es2022", legalComments: "none",
    sourcemap: "external", sourcesContent: false, outfile: "bundle.js", write: false, metafile: true, ...options,
  }).catch(() => process.exit(1)); // esbuild has printed the errors
  const [map, code] = result.outputFiles.map((/** @type {{text: string}} */ file) => file.text);
  const used = result.metafile.outputs["bundle.js"].imports.map((/** @type {{path: string}} */ it) => it.path);
  return { code, table: sourceLines(code, map), inputs: Object.keys(result.metafile.inputs), used };
}

/** Builds a component with its own copy of SpiderMonkey. @type {(main: string, project: Bundle) => Promise<void>} */
async function buildForSpiderMonkey(main, project) {
  const file = (/** @type {string} */ name) => path.join(here, name);
  const version = /^package barbless:hooks@(.+);/m.exec(fs.readFileSync(path.join(work, "wit", "world.wit"), "utf8"))?.[1];
  // An interface that is imported must be granted.
  const used = INTERFACES.filter((name) => project.used.includes(`barbless/${name}`));
  const names = ["base-values", "crds", "instance", "log", "metrics", "outputs", "release", "review", "run-state", "server-side-apply", "settings", "snapshots", "task", "values", ...used];
  const imports = names.map((name) => [name, name.replace(/-(.)/g, (_, letter) => letter.toUpperCase())]);
  const checksSettings = /\bcheckSettings\b/.test(project.code);
  const contents = `
    ${imports.map(([name, key]) => `import * as ${key} from "barbless:hooks/${name}@${version}";`).join("\n")}
    import { host } from ${JSON.stringify(file("sdk/host.ts"))};
    import { projectionsOf } from ${JSON.stringify(file("engine/spidermonkey.ts"))};
    import "barbless:hooks/patch-collector@${version}";
    ${main}
    Object.assign(host, { ${imports.map(([, key]) => key).join()}, projections: projectionsOf(snapshots) });
    export { hooks, controllers, ${checksSettings ? "checkSettings" : ""} } from ${JSON.stringify(file("engine/spidermonkey.ts"))};`;
  const alias = Object.fromEntries([["barbless", file("sdk/index.ts")], ...MODULES.map((it) => [`barbless/${it}`, file(`sdk/${it}.ts`)])]);
  const { code, table } = await bundle(contents, { alias, external: ["barbless:*"], nodePaths: [installTools(here, tools).modules] });
  const items = names.map((name) => `import ${name};`).concat(checksSettings ? ["export check-settings;"] : []);
  fs.appendFileSync(path.join(work, "wit", "world.wit"), `world typescript { import patch-collector; export hooks; export controllers; ${items.join(" ")} }\n`);
  fs.writeFileSync(path.join(work, "bundle.js"), code + statementOf(table));

  const { load } = installTools(file("spidermonkey"), tools);
  // ComponentizeJS reads wit/ through this shim, which gives access to no folder by default.
  (await load("@bytecodealliance/preview2-shim/dist/nodejs/filesystem.js"))._setPreopens({ [work]: work });
  const { componentize } = await load("@bytecodealliance/componentize-js/src/componentize.js");
  const { component } = await componentize({
    sourcePath: path.join(work, "bundle.js"), witPath: path.join(work, "wit"), worldName: "typescript",
    disableFeatures: ["http", "fetch-event"],
  });
  fs.writeFileSync(path.join(work, "component.wasm"), component);
}

const manifest = JSON.parse(fs.readFileSync("package.json", "utf8"));
const engine = manifest.barbless?.engine;
if (![undefined, "quickjs", "spidermonkey"].includes(engine)) {
  process.stderr.write(`${prefix}/package.json: barbless.engine is ${JSON.stringify(engine)}; write "quickjs" or "spidermonkey"\n`);
  process.exit(1);
}
const installed = installDependencies(manifest);
const sourcesReadAtMs = installed ? Date.now() + 1 : undefined;
const main = `import ${JSON.stringify(`./${manifest.main ?? "index.ts"}`)};`;
const project = await bundle(main, { external: ["barbless", ...MODULES.map((name) => `barbless/${name}`)] });
// A project that names no engine was made when there was only SpiderMonkey.
if (engine === "spidermonkey" || (engine === undefined && needsSpiderMonkey(project))) {
  await buildForSpiderMonkey(main, project);
} else {
  fs.writeFileSync(path.join(work, "bundle.js"), project.code);
  fs.writeFileSync(path.join(work, "source-lines.js"), statementOf(project.table));
}
const sources = project.inputs.filter((file) => !file.includes("node_modules/") && fs.existsSync(file));
const files = [...sources, "package.json", "package-lock.json", "tsconfig.json"].map((file) => path.resolve(file));
process.stdout.write(JSON.stringify({ files, sourcesReadAtMs }));
