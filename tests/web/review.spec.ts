import { expect, open, region, test } from "./support/fixtures";

test("an upgrade is reviewed and approved", async ({ page, cluster, ui }) => {
  const application = await cluster.pendingUpgrade();
  await open(page, ui, "reviews");
  await page.getByRole("link", { name: application }).click();
  await expect(region(page, "Permissions")).toContainText("+ read Secrets");
  await expect(region(page, "Plan").getByRole("listitem")).toHaveText(/change.*d8a-store-config/);

  const dialog = page.getByRole("dialog");
  await page.getByRole("button", { name: "Approve…" }).click();
  await dialog.getByRole("button", { name: "Cancel" }).click();
  expect((await cluster.status(application)).state).toBe("AwaitingApproval");

  await page.getByRole("button", { name: "Approve…" }).click();
  await expect(dialog).toContainText(`barbless approve ${application} --id `);
  await dialog.getByRole("button", { name: "Approve" }).click();
  await expect(page.getByText("Nothing is waiting for approval")).toBeVisible();
  await expect.poll(async () => (await cluster.status(application)).currentVersion).toBe("2.0.0");
});

test("the confirmation closes when the request is withdrawn", async ({ page, cluster, ui }) => {
  const application = await cluster.pendingUpgrade();
  await open(page, ui, `applications/${application}/review`);
  await page.getByRole("button", { name: "Approve…" }).click();
  await expect(page.getByRole("dialog")).toBeVisible();
  await cluster.patch(application, { packageVersion: "1.0.0" });
  await expect(page.getByText("Nothing is waiting for approval")).toBeVisible();
  await expect(page.getByRole("dialog")).toBeHidden();
});

test("a deletion is reviewed and approved", async ({ page, cluster, ui }) => {
  const application = await cluster.pendingDeletion();
  const claims = () => cluster.kubectl(["get", "pvc", "-n", application.split("/")[0], "-o", "name"]);
  await open(page, ui, `applications/${application}`);
  await page.getByRole("link", { name: "Review", exact: true }).click();
  await expect(region(page, "Deletion")).toContainText("d8a-vault-data");
  await page.getByRole("button", { name: "Approve…" }).click();
  expect(await claims()).toContain("d8a-vault-data");
  await page.getByRole("button", { name: "Approve and delete" }).click();
  await expect.poll(claims).toBe("");
});
