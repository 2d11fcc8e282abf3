// Installs the build tools and the dependencies of a project with npm, without running their scripts.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";

/** Holds the digest of what the dependencies were installed for. */
const INSTALLED = "node_modules/.barbless-installed";

/** @type {() => string} */
function manifestDigest() {
  const files = ["package.json", "package-lock.json"].filter((file) => fs.existsSync(file));
  return files.reduce((hash, file) => hash.update(fs.readFileSync(file)), createHash("sha256")).digest("hex");
}

/** @type {(cwd: string, ...args: string[]) => void} */
function npm(cwd, ...args) {
  execFileSync("npm", [...args, "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"], { cwd, stdio: ["ignore", 2, 2] });
}

/**
 * Installs the tools that are locked in `source` below `cache`, once.
 * @param {string} source
 * @param {string} cache
 * @returns their folder, and a function that imports a file in it
 */
export function installTools(source, cache) {
  const lock = fs.readFileSync(path.join(source, "package-lock.json"));
  const folder = path.join(cache, `typescript-${createHash("sha256").update(lock).digest("hex").slice(0, 12)}`);
  if (!fs.existsSync(folder)) {
    fs.mkdirSync(cache, { recursive: true });
    const scratch = fs.mkdtempSync(`${folder}-`);
    try {
      for (const name of ["package.json", "package-lock.json"]) fs.copyFileSync(path.join(source, name), path.join(scratch, name));
      npm(scratch, "ci");
      // Another build may have installed them meanwhile.
      if (!fs.existsSync(folder)) fs.renameSync(scratch, folder);
    } finally {
      fs.rmSync(scratch, { recursive: true, force: true });
    }
  }
  const modules = path.join(folder, "node_modules");
  return { modules, load: (/** @type {string} */ file) => import(pathToFileURL(path.join(modules, file)).href) };
}

/**
 * Installs the dependencies of the project in the current folder, unless they are current.
 * @type {(manifest: { dependencies?: object }) => boolean} whether npm ran
 */
export function installDependencies({ dependencies = {} }) {
  const names = Object.keys(dependencies);
  if (names.length === 0) return false;
  const isCurrent = fs.existsSync(INSTALLED) && fs.readFileSync(INSTALLED, "utf8") === manifestDigest();
  if (isCurrent && names.every((name) => fs.existsSync(`node_modules/${name}`))) return false;
  try {
    // `--omit=dev` would remove the development dependencies that the author has installed.
    if (fs.existsSync("node_modules")) npm(".", "install");
    else npm(".", fs.existsSync("package-lock.json") ? "ci" : "install", "--omit=dev");
  } catch (error) {
    if (/** @type {{ code?: string }} */ (error).code === "ENOENT") process.stderr.write("npm is not in PATH; install it with Node.js\n");
    process.exit(1);
  }
  fs.mkdirSync("node_modules", { recursive: true });
  fs.writeFileSync(INSTALLED, manifestDigest());
  return true;
}
