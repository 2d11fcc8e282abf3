import { join } from "node:path";
import AxeBuilder from "@axe-core/playwright";
import type { Page } from "@playwright/test";
import { expect, open, region } from "./support/fixtures";
import { test, visit } from "./support/tour";

/** If set, a folder that gets a screenshot of every screen in each theme and width. */
const SCREENSHOTS = process.env.BARBLESS_WEB_SCREENSHOTS;

async function seriousFindings(page: Page) {
  // Legacy mode does not open a second page for each check. It differs only for frames, and there are none.
  const axe = new AxeBuilder({ page }).setLegacyMode().options({ resultTypes: ["violations"] });
  const { violations } = await axe.analyze();
  const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
  return serious.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}`));
}

test("every screen passes axe in light and dark, and fits a narrow window", async ({ page, ui, tour }) => {
  await open(page, ui);
  for (const stop of tour.stops) {
    await visit(page, stop);
    await page.evaluate(() => scrollTo(0, 0));
    for (const [colorScheme, width] of [
      ["light", 1280],
      ["light", 375],
      ["dark", 375],
      ["dark", 1280],
    ] as const) {
      const name = `${stop.name} ${colorScheme} ${width}`;
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 800 });
      expect.soft(await page.evaluate(() => document.documentElement.scrollWidth), name).toBeLessThanOrEqual(width);
      if (SCREENSHOTS)
        await page.screenshot({ path: join(SCREENSHOTS, `${name.replaceAll(" ", "-")}.png`), fullPage: true });
      // One run for each theme and one for each width.
      if ((colorScheme === "light") === (width === 1280)) expect.soft(await seriousFindings(page), name).toEqual([]);
    }
  }
});

test("the keyboard reaches an application, walks its tree and leaves a dialog", async ({ page, ui, tour }) => {
  await open(page, ui);
  await expect(page.getByRole("searchbox")).toBeVisible();
  await page.keyboard.press("/");
  await page.keyboard.type(tour.ready);
  const link = page.getByRole("link", { name: tour.ready });
  await expect(page.getByRole("row")).toHaveCount(2);
  await expect(async () => {
    await page.keyboard.press("Tab");
    await expect(link).toBeFocused({ timeout: 1 });
  }).toPass({ intervals: [0], timeout: 60_000 });
  await page.keyboard.press("Enter");
  await expect(page.getByRole("main")).toBeFocused();

  await page.getByRole("link", { name: "Resources" }).press("Enter");
  const deployment = page.getByRole("treeitem", { name: /^Deployment/ });
  await deployment.press("ArrowLeft");
  await expect(page.getByRole("treeitem", { name: /^ReplicaSet/ })).toBeHidden();
  await page.keyboard.press("ArrowRight");
  await expect(deployment).toHaveAttribute("aria-expanded", "true");
  for (const key of ["ArrowRight", "ArrowDown", "Enter"]) await page.keyboard.press(key);
  await expect(region(page, "Selected object")).toContainText("kubectl describe pod d8a-miniflux-web-");

  const retry = page.getByRole("button", { name: "Retry…" });
  await retry.press("Enter");
  await expect(page.getByRole("button", { name: "Cancel" })).toBeFocused();
  await page.keyboard.press("Escape");
  await expect(page.getByRole("dialog")).toBeHidden();
  await expect(retry).toBeFocused();
});

test("the chosen theme overrides the system's and survives a reload", async ({ page, ui }) => {
  await open(page, ui);
  await page.getByRole("button", { name: "Switch between light and dark" }).click();
  await page.reload();
  await expect(page.locator("html")).toHaveCSS("color-scheme", "dark");
});
