// How long a large list and a large tree take to become usable. Not part of CI: run `tests/web/run BINARY --project benchmark`.

import { loadavg } from "node:os";
import { type Browser, test as base, expect } from "@playwright/test";
import { Cluster, applicationObject, namespaceObject } from "./support/cluster";
import { open } from "./support/fixtures";
import type { Server } from "./support/processes";

const SIZE = 2000;
const LOADS = 5;

const test = base.extend<{ cluster: Cluster }>({
  cluster: async ({}, use) => {
    const cluster = new Cluster();
    try {
      await cluster.startApiServer();
      await use(cluster);
    } finally {
      await cluster.remove();
    }
  },
});

interface Scenario {
  route: string;
  /** The view that the screen waits for. */
  view: string;
  /** Selects the rows or nodes. */
  items: string;
  /** Matches one object. */
  search: string;
}

/** Runs in the page. Resolves with the time since navigation began, after the first frame that shows `items`. */
function painted(items: string): Promise<number> {
  return new Promise((resolve) => {
    const check = () =>
      document.querySelector(items) ? setTimeout(() => resolve(performance.now())) : requestAnimationFrame(check);
    requestAnimationFrame(check);
  });
}

async function measure(browser: Browser, server: Server, { route, view, items, search }: Scenario) {
  const samples = [];
  for (let load = 0; load < LOADS; load++) {
    const context = await browser.newContext();
    const signIn = await context.newPage();
    await signIn.route("**/api/**", (request) => request.abort());
    await open(signIn, server);
    await signIn.close();

    const page = await context.newPage();
    await page.goto(server.url.replace(/#.*/, `#/${route}`), { waitUntil: "commit" });
    const usable = await page.evaluate(painted, items);
    const request = await page.evaluate(
      (view) =>
        performance
          .getEntriesByType("resource")
          .find((it) => it.name.endsWith(view))
          ?.toJSON(),
      view,
    );
    await expect(page.getByRole("main")).toContainText(SIZE.toLocaleString("en"));
    const filter = await page.getByRole("searchbox").evaluate(async (input: HTMLInputElement, text) => {
      const begun = performance.now();
      input.value = text;
      input.dispatchEvent(new Event("input"));
      await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
      return performance.now() - begun;
    }, search);
    await expect(page.locator(items)).toHaveCount(1);
    samples.push({
      "usable, ms": Math.round(usable),
      startup: Math.round(request.startTime),
      response: Math.round(request.duration),
      rendering: Math.round(usable - request.responseEnd),
      "search, ms": Math.round(filter),
    });
    await context.close();
  }
  console.table(samples);
  console.log(`load average: ${loadavg()[0].toFixed(1)}`);
}

test(`a list of ${SIZE} applications`, async ({ browser, cluster }) => {
  const namespaces = Array.from({ length: 20 }, (_, index) => `team-${index}`);
  const applications = Array.from({ length: SIZE }, (_, index) =>
    applicationObject(namespaces[index % namespaces.length], `app-${index}`, { packageName: "minimal" }),
  );
  await cluster.apply(...namespaces.map(namespaceObject), ...applications);
  const server = await cluster.serve("ui", "--listen", "127.0.0.1:0");
  await measure(browser, server, { route: "", view: "/applications", items: "tbody tr", search: "app-1999" });
});

test(`a tree of ${SIZE} objects`, async ({ browser, cluster }) => {
  await cluster.startOperator();
  const application = await cluster.install("many", { settings: { objects: SIZE } });
  await cluster.waitForState(application, "Ready", 600_000);
  const server = await cluster.serve("ui", "--listen", "127.0.0.1:0");
  const route = `applications/${application}/resources`;
  await measure(browser, server, { route, view: "/tree", items: ".node[aria-level='2']", search: "many-1999" });
});
