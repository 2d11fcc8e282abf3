// A failing hook: its run, its queue, and what a user can do about it.

import { expect, open, region, test } from "./support/fixtures";

test("a denied operation is opened from the diagnosis", async ({ page, cluster, ui }) => {
  const application = await cluster.install("miniflux", { prefix: "denied" });
  await open(page, ui, `applications/${application}`);
  await region(page, "Diagnosis")
    .getByRole("link", { name: /^run \d+$/ })
    .click();
  const operations = region(page, "Operations");
  await operations.getByRole("button", { name: "Secret d8a-miniflux-credentials Denied" }).click();
  await expect(operations).toContainText(`'create' on Secret "d8a-miniflux-credentials" is not granted`);
  await expect(operations).toContainText("admin: (redacted)");
});

test("a failing task is retried and skipped from its queue, and the skip is undone", async ({ page, cluster, ui }) => {
  const application = await cluster.install("miniflux", { prefix: "denied" });
  await open(page, ui, `queues?namespace=${application.split("/")[0]}`);
  const task = region(page, "Queues").getByRole("listitem").filter({ hasText: "NotGranted" });
  const dialog = page.getByRole("dialog");
  const failedRuns = async () =>
    JSON.parse(await cluster.barbless("runs", application, "--failed", "-o", "json")).items.length;
  await expect(region(page, "Schedules")).toContainText("*/10 * * * * *");
  await expect(task).toContainText("BackOff");
  const before = await failedRuns();

  await task.getByRole("button", { name: "Retry…" }).click();
  await expect(dialog).toContainText(`barbless retry ${application}`);
  await dialog.getByRole("button", { name: "Retry now" }).click();
  await expect.poll(failedRuns).toBeGreaterThan(before);
  const timeline = await page.context().newPage();
  await open(timeline, ui, `applications/${application}`);
  await expect(timeline.locator(".timeline .run.bad")).toHaveText([/credentials.*and \d+ identical failure/]);
  await timeline.close();

  await task.getByRole("button", { name: "Skip…" }).click();
  await expect(dialog).toContainText(`barbless skip ${application} credentials`);
  await dialog.getByRole("button", { name: "Skip", exact: true }).click();
  await expect(task).toBeHidden();

  await open(page, ui, `applications/${application}`);
  await expect(page.getByText("Skipped: credentials", { exact: true })).toBeVisible();
  await page.getByRole("button", { name: "Stop skipping…" }).click();
  await dialog.getByRole("button", { name: "Stop skipping" }).click();
  await expect(page.getByText("Skipped: credentials", { exact: true })).toBeHidden();
  expect((await cluster.status(application)).skippedHooks).toEqual([]);
});

test("an action runs once although a response is lost, and its run names the user", async ({ page, cluster, ui }) => {
  const application = await cluster.install("backup");
  await cluster.waitForState(application, "Ready");
  await open(page, ui, `applications/${application}`);
  await expect(page.locator(".timeline")).toContainText("beforeApply");
  const steps: string[] = [];
  await page.route("**/applications/*/actions", async (route) => {
    const { step } = route.request().postDataJSON();
    const isLost = step === "start" && !steps.includes(step);
    steps.push(step);
    const response = await route.fetch();
    await route.fulfill(isLost ? { status: 502, body: "" } : { response });
  });

  await page.getByRole("button", { name: "Run action…" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("label").fill("audit");
  await expect(dialog).toContainText(`barbless run ${application} backup --param 'label=audit'`);
  await dialog.getByRole("button", { name: "Run", exact: true }).click();
  await expect(dialog).toContainText("502");
  await dialog.getByRole("button", { name: "Wait for the result" }).click();
  await expect(page.getByText("backup has succeeded")).toBeVisible({ timeout: 60_000 });
  expect(steps.filter((it) => it === "prepare")).toHaveLength(1);

  await page.locator(".timeline .run").filter({ hasText: "action" }).getByRole("link").first().click();
  await expect(region(page, "Trigger")).toContainText("requested the action backup");
});

// No example reads the cluster, calls a server or hits a limit, so these parts of a real run are replaced.
test("a run shows its requests, a limit that it nears, and what was not kept", async ({ page, cluster, ui }) => {
  const application = await cluster.install("minimal");
  let replaced: object = {
    usage: { cpuUs: 900, wallUs: 1000, memoryBytes: 1, hostCalls: 1 },
    limits: { cpuUs: 1000, wallUs: 9000, memoryBytes: 9, hostCalls: 9 },
    requests: [
      { type: "cluster", summary: "get Secret license", outcome: "not granted", denied: true, failed: false },
      { type: "http", summary: "GET https://example.com/", outcome: "200", denied: false, failed: false },
    ],
  };
  await page.route(/runs\?run=/, async (route) =>
    route.fulfill({ json: { ...(await (await route.fetch()).json()), ...replaced } }),
  );
  await open(page, ui, `applications/${application}`);
  await page
    .getByRole("link", { name: /^greet #/ })
    .last()
    .click();
  await expect(region(page, "Reads and HTTP calls").getByRole("listitem")).toHaveText([
    /license.*Denied/,
    /example.com.*Done/,
  ]);
  await expect(region(page, "Usage and limits")).toContainText("CPU timeNear the limit");

  replaced = { limits: null, requests: null, valuesDiff: null, snapshotObjects: null, replayable: false };
  await page.reload();
  await expect(region(page, "Values")).toContainText(/input was not kept.*Hello, world!/s);
  await expect(page.getByRole("button", { name: "Replay" })).toBeDisabled();
  await page.unrouteAll({ behavior: "ignoreErrors" });
});
