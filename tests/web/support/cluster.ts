// A development cluster that enforces RBAC, with an operator for the examples and the packages of these tests.

import { join } from "node:path";
import { expect } from "@playwright/test";
import { Workspace } from "./processes";

const API = "deckhouse.io/v1alpha1";
const RBAC = "rbac.authorization.k8s.io";

export const namespaceObject = (name: string) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } });

export const applicationObject = (namespace: string, name: string, spec: object = {}) => ({
  apiVersion: API,
  kind: "Application",
  metadata: { namespace, name },
  spec: { packageName: name, packageVersion: "0.1.0", ...spec },
});

export class Cluster extends Workspace {
  private namespaces = 0;

  async startApiServer() {
    await this.start(["devcluster", "--port", "0", "--rbac", "--kubeconfig", this.kubeconfig], /https:\/\/\S+\s/);
    await this.kubectl(["apply", "--server-side", "-f", "-"], await this.barbless("crds"));
    await this.kubectl(["wait", "crd", "--all", "--for=condition=Established"]);
    await this.apply(namespaceObject("barbless-system"));
  }

  async startOperator() {
    for (const name of ["backup", "broken", "miniflux", "minimal"]) this.copyExample(name);
    const flags = {
      namespace: "barbless-system",
      config: join(import.meta.dirname, "operator.yaml"),
      "data-dir": "data",
      "secure-listen": "127.0.0.1:0",
      // A retry then happens only when a test asks for it, and a stall of the machine does not cost the Lease.
      "retry-first": "1h",
      "hook-retry-max": "1h",
      "lease-duration": "120s",
    };
    const packages = ["--packages=packages", `--packages=${join(import.meta.dirname, "../packages")}`];
    await this.start(
      ["operator", ...packages, ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`)],
      /\n/,
    );
    await expect(() => this.barbless("debug", "queue", "list", "-A")).toPass({ intervals: [200], timeout: 60_000 });
  }

  async apply(...items: object[]) {
    const list = JSON.stringify({ apiVersion: "v1", kind: "List", items });
    await this.kubectl(["apply", "--server-side", "--validate=false", "-f", "-"], list);
  }

  /** Creates an Application, named after its package, in a new namespace. Returns `NAMESPACE/NAME`. */
  async install(name: string, { prefix = "team", ...spec }: { prefix?: string; [field: string]: unknown } = {}) {
    const namespace = `${prefix}-${++this.namespaces}`;
    await this.apply(namespaceObject(namespace), applicationObject(namespace, name, spec));
    return `${namespace}/${name}`;
  }

  async status(application: string) {
    return JSON.parse(await this.barbless("status", application, "-o", "json"));
  }

  async waitForState(application: string, state: string, timeout = 60_000) {
    await expect.poll(async () => (await this.status(application)).state, { intervals: [200], timeout }).toBe(state);
  }

  /** Version 1.0.0 of `store` is installed, and 2.0.0 waits for its permissions. */
  async pendingUpgrade() {
    const application = await this.install("store", { packageVersion: "1.0.0" });
    await this.waitForState(application, "AwaitingApproval");
    await this.barbless("approve", application, "--yes");
    await this.waitForState(application, "Ready");
    await this.patch(application, { packageVersion: "2.0.0" });
    await this.waitForState(application, "AwaitingApproval");
    return application;
  }

  /** A change of settings waits because it would delete a PVC. */
  async pendingDeletion() {
    const application = await this.install("vault");
    await this.waitForState(application, "Ready");
    await this.patch(application, { settings: { persistent: false } });
    return application;
  }

  /** Binds a new Role in `namespace`, or without one a ClusterRole. */
  async allow(user: string, namespace: string | undefined, ...rules: object[]) {
    const [apiVersion, kind, metadata] = [`${RBAC}/v1`, namespace ? "Role" : "ClusterRole", { name: user, namespace }];
    const binding = {
      roleRef: { apiGroup: RBAC, kind, name: user },
      subjects: [{ apiGroup: RBAC, kind: "User", name: user }],
    };
    await this.apply(
      { apiVersion, kind, metadata, rules },
      { apiVersion, kind: `${kind}Binding`, metadata, ...binding },
    );
  }
}
