import { type Page, test as base, expect } from "@playwright/test";
import { Cluster } from "./cluster";
import { type Server, Workspace } from "./processes";

export { expect };

/** Signs in with the URL that a server printed, and then goes to `route`. */
export async function open(page: Page, server: Server, route = "") {
  // In a tab that shows this server, only the fragment changes: `goto` returns, and then the page reloads itself.
  await Promise.all([page.waitForEvent("load"), page.goto(server.url)]);
  await expect(page).not.toHaveURL(/token/);
  if (route) await go(page, route);
}

/** Changes the route without loading the page again. */
export async function go(page: Page, route: string) {
  await page.evaluate(async (hash) => {
    location.hash = hash;
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
  }, `#/${route}`);
}

export const region = (page: Page, name: string) => page.getByRole("region", { name, exact: true });

/** Waits until nothing is loading. */
export async function settled(page: Page) {
  await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
  await expect(page.locator(".spinner")).toHaveCount(0);
}

export const test = base.extend<{ workspace: Workspace }, { cluster: Cluster; ui: Server }>({
  // Every test fails on an exception, a console error, a CSP violation or a dialog of the browser.
  page: async ({ page }, use) => {
    const problems: string[] = [];
    page.on("pageerror", (error) => problems.push(String(error)));
    page.on("dialog", (dialog) => problems.push(`dialog: ${dialog.message()}`));
    page.on("console", (message) => {
      // Chromium logs every response with an error status, and tests provoke those.
      const isApiError =
        message.text().startsWith("Failed to load resource") && message.location().url.includes("/api/");
      if (message.type() === "error" && !isApiError) problems.push(message.text());
    });
    await page.addInitScript(() =>
      addEventListener("securitypolicyviolation", (event) => console.error(`CSP: ${event.violatedDirective}`)),
    );
    await use(page);
    expect(problems).toEqual([]);
  },

  workspace: async ({ page }, use, info) => {
    const workspace = new Workspace();
    await use(workspace);
    // An open page would report that its server is gone.
    await page.close();
    await workspace.remove();
    if (info.status !== info.expectedStatus) console.log(workspace.output.slice(-4000));
  },

  cluster: [
    async ({}, use) => {
      const cluster = new Cluster();
      try {
        await cluster.startApiServer();
        await cluster.startOperator();
        await use(cluster);
      } finally {
        await cluster.remove();
      }
    },
    { scope: "worker" },
  ],

  /** `barbless ui` as the administrator of `cluster`. */
  ui: [async ({ cluster }, use) => use(await cluster.serve("ui", "--listen", "127.0.0.1:0")), { scope: "worker" }],
});
