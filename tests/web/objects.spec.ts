// The details of an object, and rollback.

import { join } from "node:path";
import type { Page } from "@playwright/test";
import { expect, open, region, test } from "./support/fixtures";

async function select(page: Page, name: RegExp) {
  await page.getByRole("treeitem", { name }).click();
  return region(page, "Selected object");
}

test("a failing Pod shows its log, its Events and its manifest", async ({ page, cluster, ui }) => {
  const application = await cluster.install("broken");
  const namespace = application.split("/")[0];
  await open(page, ui, `applications/${application}/resources`);
  const details = await select(page, /^Pod · Degraded/);
  await expect(details.locator("pre")).toHaveText("fatal: GREETING is not set");

  const [pod] = JSON.parse(await cluster.kubectl(["get", "pods", "-n", namespace, "-o", "json"])).items;
  const involvedObject = { kind: "Pod", namespace, name: pod.metadata.name, uid: pod.metadata.uid };
  const event = { type: "Normal", reason: "Pulled", message: "the image is present", count: 3, involvedObject };
  await cluster.apply({ apiVersion: "v1", kind: "Event", metadata: { namespace, name: "pulled" }, ...event });
  await expect(details.getByRole("list", { name: "Events" })).toContainText(/Pulled.*the image is present.*3 times/);

  await details.getByRole("button", { name: "Manifest" }).click();
  await expect(details).toContainText("image: busybox:1.37");
  await expect(details).not.toContainText("managedFields");
});

test("an edited object shows its difference, and secrets are redacted", async ({ page, cluster, ui }) => {
  const application = await cluster.install("many");
  const namespace = application.split("/")[0];
  await cluster.waitForState(application, "Ready");
  await open(page, ui, `applications/${application}/resources?q=0007`);
  const details = await select(page, /d8a-many-0007/);
  await expect(details.getByRole("button", { name: /^Difference from revision 1/ })).toContainText("none");

  const secret = { metadata: { namespace, name: "outside" }, stringData: { key: "made-up-password" } };
  await cluster.apply({ apiVersion: "v1", kind: "Secret", ...secret });
  const patch = JSON.stringify({ data: { index: "db://app:made-up-password@db" } });
  await cluster.kubectl(["patch", "configmap", "d8a-many-0007", "-n", namespace, "--type=merge", "-p", patch]);
  await details.getByRole("button", { name: /^Difference from revision 1.*changed/ }).click();
  await expect(details.locator(".added")).toHaveText(/index: db:\/\/app:\(redacted\)@db/);
  await expect(details).not.toContainText("made-up-password");
});

test("the details of an object need the user's own permissions", async ({ page, cluster }) => {
  const application = await cluster.install("broken");
  const verbs = ["get", "list"];
  const rules = [
    { apiGroups: ["deckhouse.io"], resources: ["applications"], verbs },
    { apiGroups: ["", "apps"], resources: ["pods", "deployments", "replicasets"], verbs },
  ];
  await cluster.allow("viewer", application.split("/")[0], ...rules);
  const ui = await cluster.serve("ui", "--as", "viewer", "--listen", "127.0.0.1:0");
  await open(page, ui, `applications/${application}/resources`);
  const details = await select(page, /^Pod · Degraded/);
  await expect(details).toContainText("You are not allowed to see the log");
  await expect(details).toContainText("You are not allowed to see the Events");
  await expect(details).toContainText("the release cannot be read");
  await expect(details).toContainText("the list of Secrets cannot be read");
});

test("a rollback shows its plan, and is refused if the release has changed since", async ({ page, cluster, ui }) => {
  const application = await cluster.install("minimal");
  const revisions = async () => JSON.parse(await cluster.barbless("history", application, "-o", "json")).items;
  async function greet(name: string, revision: number) {
    await cluster.patch(application, { settings: { name } });
    await expect.poll(async () => (await revisions())[revision - 1]?.status).toBe("deployed");
  }
  await cluster.waitForState(application, "Ready");
  await greet("Ada", 2);
  await open(page, ui, `applications/${application}/revisions?revision=1`);
  const dialog = page.getByRole("dialog");
  async function review(removed: RegExp) {
    await page.getByRole("button", { name: "Roll back…" }).click();
    await expect(dialog.locator(".removed")).toHaveText(removed);
    await expect(dialog.locator(".added")).toHaveText(/Hello, world!/);
  }

  await review(/Hello, Ada!/);
  await greet("Grace", 3);
  await dialog.getByRole("button", { name: "Roll back", exact: true }).click();
  await expect(dialog.getByRole("alert")).toContainText("the release has revision 3");
  await dialog.getByRole("button", { name: "Cancel" }).click();

  await review(/Hello, Grace!/);
  await dialog.getByRole("button", { name: "Roll back", exact: true }).click();
  await expect.poll(async () => (await revisions()).at(-1)).toMatchObject({ revision: 4, rollbackOf: 1 });
});

test("a release without an operator shows the cause of its failing Pod", async ({ page, workspace }) => {
  await workspace.start(["devcluster", "--port", "0", "--kubeconfig", workspace.kubeconfig], /http:\/\/\S+\s/);
  await workspace.barbless("install", "shop", join(import.meta.dirname, "charts/crash"), "--yes");
  await open(page, await workspace.serve("ui", "--listen", "127.0.0.1:0"));
  const row = page.getByRole("row", { name: /shop/ });
  await expect(row.locator(".pill")).toHaveText("Degraded");
  await expect(row).not.toContainText("made-up-password");
  await page.getByRole("link", { name: "shop" }).click();
  await expect(region(page, "Diagnosis")).toContainText("fatal: cannot log in with (redacted)");
  const details = await select(page, /^Pod · Degraded/);
  await expect(details.locator("pre")).toHaveText("fatal: cannot log in with (redacted)");
  await expect(page.getByRole("button", { name: "Retry…" })).toHaveCount(0);

  await page.getByRole("link", { name: "Revisions" }).click();
  await expect(page.getByRole("button", { name: /^Revision 1/ })).toContainText("deployed");
  await expect(page.locator("body")).not.toContainText("made-up-password");
});
