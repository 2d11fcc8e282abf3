// Writes the four assets into the folder that the first argument names.

import { appendFileSync, copyFileSync, readFileSync } from "node:fs";
import { argv } from "node:process";
import { build } from "esbuild";

const outdir = argv[2];
const { metafile } = await build({
  entryPoints: [
    { in: "src/main.tsx", out: "app" },
    { in: "src/styles/index.css", out: "app" },
  ],
  outdir,
  bundle: true,
  minify: true,
  format: "esm",
  target: ["chrome123", "firefox120", "safari17.5"],
  // Short lines keep the committed files usable with grep and diff.
  lineLimit: 500,
  metafile: true,
});

const libraries = Object.keys(metafile.inputs).flatMap((path) => /^node_modules\/([^/]+)/.exec(path)?.[1] ?? []);
for (const name of new Set(libraries.sort())) {
  const licence = readFileSync(`node_modules/${name}/LICENSE`, "utf8").trim();
  appendFileSync(`${outdir}/app.js`, `\n/*! ${name}\n\n${licence}\n*/\n`);
}
for (const name of ["index.html", "icon.svg"]) copyFileSync(`src/${name}`, `${outdir}/${name}`);
