// What a user sees without a permission, a token or a server.

import { Cluster } from "./support/cluster";
import { expect, go, open, region, settled, test } from "./support/fixtures";

const read = (...resources: string[]) => ({ apiGroups: ["deckhouse.io"], resources, verbs: ["get", "list"] });

test("a read-only user can look, and is refused every change", async ({ page, cluster }) => {
  const application = await cluster.pendingUpgrade();
  await cluster.allow("reader", undefined, read("applications", "applicationapprovals"));
  await open(page, await cluster.serve("ui", "--as", "reader", "--listen", "127.0.0.1:0"));
  await page.getByRole("link", { name: application, exact: true }).click();
  await expect(region(page, "Timeline")).toContainText("You are not allowed to see the hook runs");

  const dialog = page.getByRole("dialog");
  async function expectRefusal(button: string) {
    await expect(dialog).toContainText("--as reader");
    await dialog.getByRole("button", { name: button, exact: true }).click();
    await expect(dialog.getByRole("alert")).toContainText("You are not allowed to do this");
    await dialog.getByRole("button", { name: "Cancel" }).click();
  }
  await page.getByRole("button", { name: "Retry…" }).click();
  await expectRefusal("Retry now");
  await page.getByRole("button", { name: "Skip hooks…" }).click();
  await dialog.getByLabel("All delete hooks").check();
  await expectRefusal("Skip");
  await page.getByRole("link", { name: "Review", exact: true }).click();
  await expect(region(page, "Plan")).toContainText("The plan is not available");
  await page.getByRole("button", { name: "Approve…" }).click();
  await expectRefusal("Approve");
  expect(await cluster.status(application)).toMatchObject({ state: "AwaitingApproval", skipDeleteHooks: false });
});

test("a user who may not list all namespaces can type their own", async ({ page, cluster }) => {
  const application = await cluster.install("minimal");
  const namespace = application.split("/")[0];
  await cluster.allow("tenant", namespace, read("applications"));
  await open(page, await cluster.serve("ui", "--as", "tenant", "--listen", "127.0.0.1:0"));
  await expect(page.getByText("You may not list all namespaces, so this shows default")).toBeVisible();
  await expect(page.getByText("You are not allowed to see the applications")).toBeVisible();
  await page.getByLabel("Namespace").fill(namespace);
  await page.keyboard.press("Enter");
  await expect(page.locator("tbody a.name")).toHaveText([application]);
  await expect(page.getByText("releases without an operator are not shown")).toBeVisible();
});

test("a tab without the token says where to get it, and recovers once another tab has it", async ({
  page,
  context,
  ui,
}) => {
  await page.goto(ui.url.replace(/#.*/, "#/reviews"));
  await expect(page.getByText("This tab has no valid token")).toBeVisible();
  await open(await context.newPage(), ui);
  await page.bringToFront();
  await expect(page.getByRole("heading", { name: "Reviews" })).toBeVisible();
});

test("the last data stays while the server is unreachable", async ({ page, cluster }) => {
  const application = await cluster.install("minimal");
  const server = await cluster.serve("ui", "--listen", "127.0.0.1:0");
  const [link, banner] = [page.getByRole("link", { name: application }), page.getByRole("alert")];
  await open(page, server);
  await expect(link).toBeVisible();

  await page.route("**/api/**", (route) => route.abort());
  await expect(banner).toContainText("Disconnected");
  await page.unrouteAll();
  await expect(banner).toBeHidden();

  await server.stop();
  await expect(banner).toContainText("start it again");
  await expect(link).toBeVisible();
});

test("a missing application, run or page is reported", async ({ page, cluster, ui }) => {
  await open(page, ui, "applications/default/absent");
  await expect(page.getByText("Cannot find default/absent")).toBeVisible();
  await go(page, `applications/${await cluster.install("minimal")}/runs/999999`);
  await expect(page.getByText("there is no record of run 999999")).toBeVisible();
  await go(page, "%zz");
  await expect(page.getByRole("heading", { name: "Page not found" })).toBeVisible();
});

test("the list says when the operator is down", async ({ page, workspace }) => {
  const cluster = new Cluster();
  try {
    await cluster.startApiServer();
    const metadata = { namespace: "barbless-system", name: "barbless" };
    await cluster.apply({
      apiVersion: "coordination.k8s.io/v1",
      kind: "Lease",
      metadata,
      spec: { holderIdentity: "" },
    });
    await open(page, await workspace.serve("ui", "--kubeconfig", cluster.kubeconfig));
    await expect(page.getByRole("main")).toContainText("The operator is downnobody holds the Lease");
  } finally {
    await cluster.remove();
  }
});

test("queues that cannot be loaded are not called idle", async ({ page, ui }) => {
  await page.route("**/api/ui/modules", (route) => route.fulfill({ json: { items: [{ name: "a" }] } }));
  await page.route("**/api/v1/modules/*", (route) => route.fulfill({ json: { items: [] } }));
  await page.route("**/api/v1/queues", (route) => route.fulfill({ status: 500, json: { message: "shard 1 is down" } }));
  await open(page, ui, "queues");
  await expect(page.getByText("shard 1 is down")).toBeVisible();
  await settled(page);
  await expect(page.getByText("All queues are idle")).toBeHidden();
});
