// Compiles a TypeScript project to a component. `barbless build` runs it in the project's folder.
//
// Usage: node build.mjs WORK TOOLS PREFIX
//
// WORK holds wit/ and receives component.wasm. TOOLS is a cache folder. PREFIX is the project's folder in the package.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import { SourceMap } from "node:module";
import path from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";

const [work, tools, prefix] = process.argv.slice(2);
const here = import.meta.dirname;

/** @type {(cwd: string, ...args: string[]) => void} */
function npm(cwd, ...args) {
  execFileSync("npm", [...args, "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"], { cwd, stdio: ["ignore", 2, 2] });
}

/** Installs the locked tools once. @returns {string} their folder */
function installTools() {
  const lock = fs.readFileSync(path.join(here, "package-lock.json"));
  const folder = path.join(tools, `typescript-${createHash("sha256").update(lock).digest("hex").slice(0, 12)}`);
  if (!fs.existsSync(folder)) {
    fs.mkdirSync(tools, { recursive: true });
    const scratch = fs.mkdtempSync(`${folder}-`);
    try {
      for (const name of ["package.json", "package-lock.json"]) fs.copyFileSync(path.join(here, name), path.join(scratch, name));
      npm(scratch, "ci");
      // Another build may have installed them meanwhile.
      if (!fs.existsSync(folder)) fs.renameSync(scratch, folder);
    } finally {
      fs.rmSync(scratch, { recursive: true, force: true });
    }
  }
  return folder;
}

/** The author's `file:line` for each line of the bundle, or "". @type {(code: string, map: string) => string[]} */
function locations(code, map) {
  const sourceMap = new SourceMap(JSON.parse(map));
  return code.split("\n").map((text, line) => {
    const entry = sourceMap.findEntry(line, text.length);
    if (!("originalSource" in entry) || entry.generatedLine !== line) return "";
    const file = entry.originalSource;
    return file.startsWith("..") || file.includes("node_modules/") || file === "<stdin>" ? "" : `${prefix}/${file}:${entry.originalLine + 1}`;
  });
}

const folder = installTools();
const load = (/** @type {string} */ file) => import(pathToFileURL(path.join(folder, "node_modules", file)).href);
const esbuild = await load("esbuild/lib/main.js");
// ComponentizeJS reads wit/ through this shim, which gives access to no folder by default.
(await load("@bytecodealliance/preview2-shim/dist/nodejs/filesystem.js"))._setPreopens({ [work]: work });
const { componentize } = await load("@bytecodealliance/componentize-js/src/componentize.js");
const manifest = JSON.parse(fs.readFileSync("package.json", "utf8"));
if (Object.keys(manifest.dependencies ?? {}).length > 0) {
  npm(".", fs.existsSync("package-lock.json") && !fs.existsSync("node_modules") ? "ci" : "install");
}
const sdk = (/** @type {string} */ name) => path.join(here, "sdk", name);
const contents = `import ${JSON.stringify(`./${manifest.main ?? "index.ts"}`)}; export { processHooks } from ${JSON.stringify(sdk("runner.ts"))};`;
const bundle = await esbuild.build({
  stdin: { contents, resolveDir: process.cwd() },
  alias: { barbless: sdk("index.ts"), "barbless/cluster": sdk("cluster.ts"), "barbless/http": sdk("http.ts") },
  external: ["barbless:*"],
  bundle: true, format: "esm", platform: "browser", target: "es2022", minifyWhitespace: false, legalComments: "none",
  sourcemap: "external", outfile: "bundle.js", write: false, metafile: true,
}).catch(() => process.exit(1)); // esbuild has printed the errors
const [map, bundled] = bundle.outputFiles.map((/** @type {{text: string}} */ file) => file.text);
const code = `${bundled}\nglobalThis.barblessLocations = ${JSON.stringify(locations(bundled, map))};\n`;
const imports = ["cluster", "http"].filter((name) => code.includes(`"barbless:hooks/${name}@`)).map((name) => `import ${name};`);
fs.appendFileSync(path.join(work, "wit", "world.wit"), `world typescript { include process-component; ${imports.join(" ")} }\n`);
fs.writeFileSync(path.join(work, "bundle.js"), code);
const { component } = await componentize({
  sourcePath: path.join(work, "bundle.js"), witPath: path.join(work, "wit"), worldName: "typescript",
  disableFeatures: ["http", "fetch-event"],
});
fs.writeFileSync(path.join(work, "component.wasm"), component);
const inputs = Object.keys(bundle.metafile.inputs).map((file) => path.resolve(file));
const files = inputs.filter((file) => !file.startsWith(here) && !file.includes("/node_modules/") && fs.existsSync(file));
process.stdout.write(JSON.stringify({ files: [...files, ...["package.json", "package-lock.json"].map((name) => path.resolve(name))] }));
