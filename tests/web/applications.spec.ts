import { expect, open, region, test } from "./support/fixtures";

test("the failing container of examples/broken is at most two clicks away", async ({ page, cluster, ui }) => {
  const application = await cluster.install("broken");
  await open(page, ui);
  await page.getByRole("link", { name: application }).click();
  await expect(region(page, "Diagnosis")).toContainText('container "web"');
  await expect(region(page, "Diagnosis")).toContainText("fatal: GREETING is not set");
  await page.getByRole("link", { name: "Resources" }).click();
  await expect(page.getByRole("treeitem", { name: /^Pod · Degraded/ })).toBeVisible();
});

test("filters are kept in the URL", async ({ page, cluster, ui }) => {
  const ready = await cluster.install("minimal", { prefix: "filtered" });
  const waiting = await cluster.install("store", { prefix: "filtered", packageVersion: "1.0.0" });
  await open(page, ui);
  await page.getByRole("searchbox").fill("filtered");
  await expect(page.getByRole("row", { name: waiting })).toContainText("AwaitingApproval");
  await expect(page.getByRole("row", { name: ready })).toContainText(/Ready.*minimal 0\.1\.0.*greet/);
  await page.getByRole("button", { name: /^Ready/ }).click();
  await expect(page).toHaveURL(/#\/\?q=filtered&state=Ready$/);

  await page.reload();
  await expect(page.locator("tbody a.name")).toHaveText([ready]);
  await page.getByLabel("Namespace").fill("default");
  await page.keyboard.press("Enter");
  await expect(page.getByText("Nothing matches these filters")).toBeVisible();
  await page.getByRole("link", { name: "Clear the filters" }).click();
  await expect(page.getByRole("link", { name: waiting, exact: true })).toBeVisible();
});

test("a long list has pages, with what has failed first", async ({ page, ui }) => {
  const items = Array.from({ length: 120 }, (_, index) => ({
    namespace: "shop",
    name: `app-${100 + index}`,
    state: index === 77 ? "Failed" : "Ready",
  }));
  await page.route("**/api/v1/applications", (route) => route.fulfill({ json: { items } }));
  await open(page, ui);
  const names = page.locator("tbody a.name");
  await expect(names).toHaveCount(50);
  await expect(names.first()).toHaveText("shop/app-177");
  await page.getByRole("button", { name: "Next" }).click();
  await expect(page).toHaveURL(/page=2/);
  await expect(names.first()).toHaveText("shop/app-149");
  await page.getByRole("searchbox").fill("app-219");
  await expect(names).toHaveText(["shop/app-219"]);
});

test("a version is shown once, whether or not it is written with v", async ({ page, ui }) => {
  const items = ["v1.0.0", "v2.0.0"].map((version) => ({
    name: version,
    state: "Ready",
    currentVersion: "1.0.0",
    version,
  }));
  await page.route("**/api/v1/applications", (route) => route.fulfill({ json: { items } }));
  await open(page, ui);
  await expect(page.locator("td[data-label=Package]")).toHaveText(["v1.0.0", "1.0.0 → v2.0.0"]);
});

test("a large tree is shown in parts, with what is unhealthy first", async ({ page, cluster, ui }) => {
  const application = await cluster.install("many");
  await cluster.waitForState(application, "Ready");
  await cluster.kubectl(["delete", "configmap", "d8a-many-0077", "-n", application.split("/")[0]]);
  await open(page, ui, `applications/${application}/resources`);
  const items = page.getByRole("treeitem");
  await expect(items.nth(1)).toHaveText("ConfigMap · Missing d8a-many-0077");
  await page.getByRole("treeitem", { name: "Show more (60 hidden)" }).click();
  await expect(items).toHaveCount(82);
  await page.getByRole("searchbox").fill("0099");
  await expect(items).toHaveText([/many/, /d8a-many-0099/]);
});
