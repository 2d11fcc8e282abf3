// A temporary folder, and the barbless processes that work in it.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";

const BARBLESS = process.env.BARBLESS ?? "barbless";
const EXAMPLES = process.env.BARBLESS_EXAMPLES ?? join(import.meta.dirname, "../../../examples");
const UI_URL = /http:\/\/127\.0\.0\.1:\d+\/#token=\w+(?=\s)/;

async function stop(child: ChildProcess) {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill("SIGKILL");
  await once(child, "exit");
}

export interface Server {
  /** With the token. */
  url: string;
  stop: () => Promise<void>;
}

export class Workspace {
  readonly folder = mkdtempSync(join(tmpdir(), "barbless-web-"));
  readonly kubeconfig = join(this.folder, "kubeconfig");
  /** Everything that the processes have printed. */
  output = "";
  private readonly children: ChildProcess[] = [];
  private readonly options = {
    cwd: this.folder,
    env: { ...process.env, KUBECONFIG: this.kubeconfig, TMPDIR: this.folder },
  };

  /** Copies an example with its built hooks. Its crates are left out, so that nothing starts Cargo. */
  copyExample(name: string): string {
    const target = join(this.folder, "packages", name);
    const filter = (path: string) => !existsSync(join(path, "Cargo.toml")) && basename(path) !== "tests";
    cpSync(join(EXAMPLES, name), target, { recursive: true, filter });
    return target;
  }

  /** Starts barbless, and waits until it has printed something that matches `ready`. */
  start(args: string[], ready: RegExp): Promise<{ match: string; child: ChildProcess }> {
    const child = spawn(BARBLESS, args, { ...this.options, stdio: ["ignore", "pipe", "pipe"] });
    this.children.push(child);
    return new Promise((resolve, reject) => {
      let printed: string | undefined = "";
      const read = (chunk: Buffer) => {
        this.output += chunk;
        if (printed === undefined) return;
        const match = ready.exec((printed += chunk))?.[0];
        if (match === undefined) return;
        printed = undefined;
        resolve({ match, child });
      };
      child.stdout.on("data", read);
      child.stderr.on("data", read);
      child.on("error", reject);
      child.on("close", (code) => reject(new Error(`barbless ${args.join(" ")} exited with ${code}:\n${printed}`)));
    });
  }

  /** Starts `barbless ui` or `barbless dev`. */
  async serve(...args: string[]): Promise<Server> {
    const { match, child } = await this.start(args, UI_URL);
    return { url: match, stop: () => stop(child) };
  }

  private async run(program: string, args: string[], input?: string): Promise<string> {
    const running = promisify(execFile)(program, args, { ...this.options, maxBuffer: 1 << 26 });
    running.child.stdin?.end(input);
    return (await running).stdout;
  }

  barbless(...args: string[]) {
    return this.run(BARBLESS, args);
  }

  /** Runs a `barbless` command line as a user would paste it. */
  shell(line: string) {
    return this.run("sh", ["-c", `barbless() { "$0" "$@"; }; ${line}`, BARBLESS]);
  }

  kubectl(args: string[], input?: string) {
    return this.run("kubectl", ["--cache-dir", join(this.folder, "kubectl"), ...args], input);
  }

  /** Merges `spec` into the Application `NAMESPACE/NAME`. */
  async patch(application: string, spec: object) {
    const [namespace, name] = application.split("/");
    await this.kubectl(["patch", "application", name, "-n", namespace, "--type=merge", "-p", JSON.stringify({ spec })]);
  }

  async remove() {
    await Promise.all(this.children.map(stop));
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
