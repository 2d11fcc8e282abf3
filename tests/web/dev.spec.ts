// The page that `barbless dev` serves.

import { join } from "node:path";
import { expect, open, region, test } from "./support/fixtures";

test("a change of settings arrives in the values, the revisions and the timeline", async ({ page, workspace }) => {
  const dev = await workspace.serve("dev", workspace.copyExample("minimal"), "--kubeconfig", workspace.kubeconfig);
  await open(page, dev, "applications/default/minimal/values");
  const [name, greeting] = [
    page.getByRole("row", { name: /^name / }),
    page.getByRole("row", { name: "internal.greeting" }),
  ];
  await expect(greeting).toContainText('"Hello, world!"hook greet');
  await expect(name).toContainText('"world"Default');

  const link = greeting.getByRole("link");
  await link.focus();
  await workspace.patch("default/minimal", { settings: { name: "cluster" } });
  await expect(greeting).toContainText('"Hello, cluster!"hook greet');
  await expect(name).toContainText('"cluster"Settings');
  await expect(link).toBeFocused();

  await page.getByRole("link", { name: "Revisions" }).click();
  const changes = region(page, "Changes in revision 2");
  await expect(changes.locator(".removed")).toHaveText(/greeting: Hello, world!/);
  await expect(changes.locator(".added")).toHaveText(/greeting: Hello, cluster!/);

  await page.getByRole("link", { name: "Timeline" }).click();
  await expect(region(page, "Timeline").getByRole("listitem")).toContainText([/apply/i, /render/i, /greet/]);
  await page
    .getByRole("link", { name: /^greet #/ })
    .first()
    .click();
  await expect(region(page, "Values").locator(".added")).toHaveText(/Hello, cluster!/);
  await expect(region(page, "Log")).toContainText("greeting name=cluster");
  await expect(region(page, "Usage and limits")).toContainText(/Memory[\d.]+ \wiB of \d+ MiB/);
});

test("a run is replayed, and downloaded as a case that barbless test passes", async ({ page, workspace }) => {
  const folder = workspace.copyExample("miniflux");
  await open(page, await workspace.serve("dev", folder), "applications/default/miniflux");
  await page
    .getByRole("link", { name: /^feeds #/ })
    .last()
    .click();
  await region(page, "Snapshots").getByRole("button", { name: "feeds" }).click();
  await expect(region(page, "Snapshots")).toContainText("rust-blog: https://blog.rust-lang.org/feed.xml");

  await page.getByRole("button", { name: "Replay" }).click();
  await expect(page.getByText("The replay is identical")).toBeVisible();
  const command = await region(page, "Reproduce").locator(".command").first().innerText();
  expect(await workspace.shell(command)).toContain("identical");

  const downloading = page.waitForEvent("download");
  await page.getByRole("button", { name: "Download as test case" }).click();
  const download = await downloading;
  await download.saveAs(join(folder, "tests", download.suggestedFilename()));
  expect(await workspace.barbless("test", folder)).toMatch(/\b1 passed/);
});

test("the modules of a platform have the same screens", async ({ page, workspace }) => {
  await open(page, await workspace.serve("dev", workspace.copyExample("platform")), "?kind=Module");
  await expect(page.getByRole("row", { name: "module/teams" })).toContainText("Ready");
  await expect(page.getByRole("link", { name: "default/banner" })).toBeHidden();
  await expect(region(page, "Order of modules").getByRole("listitem")).toHaveText([
    /priority-classescritical, weight 10/,
    /cluster-infocritical, weight 20/,
    /rolescritical, weight 20/,
    /headroom/,
    /teamsafter roles/,
  ]);
  await page.getByRole("link", { name: "module/teams" }).click();

  await page.getByRole("link", { name: "Resources" }).click();
  await expect(page.getByRole("treeitem").first()).toContainText("Module · Ready teams");
  await page.getByRole("link", { name: "Values" }).click();
  await expect(page.getByRole("row", { name: "limits.pods" })).toContainText("50Settings");
  await expect(page.getByRole("row", { name: "global.clusterName" })).toContainText("Global values");
  await page
    .getByRole("row", { name: "internal.shares" })
    .getByRole("link", { name: /^hook / })
    .first()
    .click();
  await page.locator(".timeline a.name").first().click();
  await expect(region(page, "Reproduce")).toContainText(/barbless replay \d+ module\/teams/);

  await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Queues" }).click();
  await page.getByLabel("Show idle queues").check();
  await expect(page.getByRole("group", { name: "Queue main" })).toBeVisible();
  await expect(region(page, "Not scheduled")).toContainText("module/headroom");
});
