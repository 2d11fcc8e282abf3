// Every screen with real content, for the tests that check one property of all of them.

import type { Page } from "@playwright/test";
import type { Cluster } from "./cluster";
import { test as base, expect, go, settled } from "./fixtures";

interface Stop {
  name: string;
  route: string;
  /** Present once the screen has its data. */
  shows: string;
  /** Opens what the screen shows only on request. */
  reveal?: (page: Page) => Promise<void>;
}

export interface Tour {
  stops: Stop[];
  /** A ready installation of miniflux, which has generated passwords. */
  ready: string;
}

async function expandAll(page: Page) {
  const closed = page.locator("button[aria-expanded=false]");
  while (await closed.count()) await closed.first().click();
}

const click = (name: string | RegExp) => (page: Page) => page.getByRole("button", { name }).first().click();

async function plan(cluster: Cluster): Promise<Tour> {
  const ready = await cluster.install("miniflux", { prefix: "news" });
  const denied = await cluster.install("miniflux", { prefix: "denied" });
  const broken = await cluster.install("broken");
  const [upgrade, deletion] = await Promise.all([cluster.pendingUpgrade(), cluster.pendingDeletion()]);
  await cluster.waitForState(ready, "Ready");
  await cluster.waitForState(denied, "Failed");
  await cluster.apply({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { namespace: ready.split("/")[0], name: "blogs", labels: { "miniflux.example.com/feeds": "true" } },
    data: { rust: "https://blog.rust-lang.org/feed.xml", notes: "to do" },
  });

  async function runOf(application: string, hook: string, binding: string) {
    let found: { run: number } | undefined;
    await expect(async () => {
      const { items } = JSON.parse(await cluster.barbless("runs", application, "--hook", hook, "-o", "json"));
      found = items.find((it: { binding: string }) => it.binding === binding);
      expect(found).toBeDefined();
    }).toPass({ timeout: 60_000 });
    return `applications/${application}/runs/${found?.run}`;
  }

  async function replay(page: Page) {
    await expandAll(page);
    await click("Replay")(page);
    await expect(page.getByText("The replay is identical")).toBeVisible();
  }

  const [healthy, failing] = [`applications/${ready}`, `applications/${broken}`];
  const stops: Stop[] = [
    { name: "applications", route: "", shows: "tbody tr" },
    { name: "timeline", route: healthy, shows: ".timeline .step" },
    { name: "resources", route: `${healthy}/resources`, shows: ".node" },
    { name: "revisions", route: `${healthy}/revisions?revision=1`, shows: ".lines .added" },
    { name: "values", route: `${healthy}/values`, shows: "code.value" },
    { name: "conditions", route: `${healthy}/conditions`, shows: "tbody .tag" },
    { name: "skip dialog", route: `${healthy}/queues`, shows: "tbody code", reveal: click("Skip hooks…") },
    {
      name: "failing container",
      route: `${failing}/resources`,
      shows: ".why .lines",
      reveal: (page) => page.locator(".node").last().click(),
    },
    { name: "failing hook", route: `applications/${denied}`, shows: ".chain" },
    { name: "first run", route: await runOf(ready, "credentials", "synchronization"), shows: ".meter", reveal: replay },
    {
      name: "run with a Secret",
      route: await runOf(ready, "credentials", "event"),
      shows: ".meter",
      reveal: expandAll,
    },
    { name: "event run", route: await runOf(ready, "feeds", "event"), shows: ".meter", reveal: expandAll },
    {
      name: "denied run",
      route: await runOf(denied, "credentials", "synchronization"),
      shows: ".meter",
      reveal: expandAll,
    },
    { name: "reviews", route: "reviews", shows: "tbody tr" },
    { name: "permissions", route: `applications/${upgrade}/review`, shows: ".lines .added", reveal: expandAll },
    { name: "deletion", route: `applications/${deletion}/review`, shows: ".card .notice", reveal: click("Approve…") },
    { name: "queues", route: "queues", shows: ".task" },
  ];
  return { stops, ready };
}

export async function visit(page: Page, stop: Stop) {
  await go(page, stop.route);
  await expect(page.locator(stop.shows).first(), stop.name).toBeVisible();
  await settled(page);
  await stop.reveal?.(page);
  await settled(page);
}

const tours = new WeakMap<Cluster, Promise<Tour>>();

// Not a worker fixture: Playwright would start a second worker, and so a second cluster, for the files that use it.
export const test = base.extend<{ tour: Tour }>({
  tour: async ({ cluster }, use) => {
    const tour = tours.get(cluster) ?? plan(cluster);
    tours.set(cluster, tour);
    await use(await tour);
  },
});
