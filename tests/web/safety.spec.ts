// Untrusted text stays text, and secrets do not reach the browser.

import type { Page } from "@playwright/test";
import { expect, go, open, region, settled } from "./support/fixtures";
import { test, visit } from "./support/tour";

const MARKUP = `"'><img src=x onerror=alert(1) data-injected><script data-injected>alert(1)</script>`;
const HOSTILE = `javascript:alert(1)//${MARKUP}\x1b[31mred\x1b[0m\x1b]0;title\x07\u202e`;

/** Rewrites every string, and the keys that packages choose. */
function poisoned(value: unknown, rewrite: (text: string) => string, keys = false): unknown {
  if (typeof value === "string") return rewrite(value);
  if (Array.isArray(value)) return value.map((item) => poisoned(item, rewrite, keys));
  if (value === null || typeof value !== "object") return value;
  const hasOwnKeys = (key: string) => keys || ["object", "projection", "before", "after", "internal"].includes(key);
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [keys ? rewrite(key) : key, poisoned(item, rewrite, hasOwnKeys(key))]),
  );
}

async function expectOnlyText(page: Page, name: string) {
  await expect(page.locator("[data-injected]"), name).toHaveCount(0);
  const links = await page.locator("[href]").evaluateAll((all) => all.map((it) => it.getAttribute("href") ?? ""));
  expect(
    links.filter((href) => !/^(#\/|\/app\.css$|\/icon\.svg$|https:\/\/example\.com\/$)/.test(href)),
    name,
  ).toEqual([]);
  // eslint-disable-next-line no-control-regex -- the characters of HOSTILE
  expect(await page.content(), name).not.toMatch(/[\x07\x1b\u202e]|\[31m/);
  await expect(page.getByText("This page cannot be shown"), name).toBeHidden();
}

test("markup, javascript: URLs and ANSI codes in every field stay text", async ({ page, ui, tour }) => {
  await page.route("**/api/**", async (route) => {
    const response = await route.fetch();
    const document = await response.json();
    // Fields that no example fills.
    if ("conditions" in document) document.urls = [{ url: "", description: "" }];
    if ("inputDigest" in document) {
      Object.assign(document, { hint: "", backtrace: [""], requests: [{ type: "", summary: "", outcome: "" }] });
    }
    await route.fulfill({ response, json: poisoned(document, (text) => HOSTILE + text) });
  });
  await open(page, ui);
  for (const stop of tour.stops) {
    await visit(page, stop);
    await expect(page.getByRole("main"), stop.name).toContainText(`${MARKUP}red\\u{1b}]0;title\\u{7}\\u{202e}`);
    await expectOnlyText(page, stop.name);
  }

  await go(page, `applications/${encodeURIComponent(MARKUP)}/x`);
  await settled(page);
  await expect(page.getByRole("main")).toContainText(MARKUP);
  await expectOnlyText(page, "an error");
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("only HTTP URLs become links, and names in commands are quoted", async ({ page, ui, tour }) => {
  const urls = [
    "https://example.com/",
    "javascript:alert(1)",
    " javascript:alert(1)//https://",
    "data:text/html,x",
    "//example.com",
  ];
  await page.route(/\/(status|dump)$/, async (route) => {
    const document = await (await route.fetch()).json();
    if (document.items) document.items[0].package.hooks = [{ name: "a'; echo $(id)" }];
    await route.fulfill({ json: { ...document, urls: urls.map((url) => ({ url })) } });
  });
  await open(page, ui, `applications/${tour.ready}`);
  await expect(page.locator(".facts")).toContainText("data:text/html,x");
  await expect(page.locator(".facts a")).toHaveText(["https://example.com/"]);
  await page.getByRole("button", { name: "Skip hooks…" }).click();
  await page.getByRole("checkbox", { name: "echo" }).check();
  await expect(page.getByRole("dialog")).toContainText(`barbless skip ${tour.ready} 'a'\\''; echo $(id)'`);
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("what a real hook logs and sets stays text", async ({ page, cluster, ui }) => {
  const application = await cluster.install("minimal", { settings: { name: HOSTILE } });
  await open(page, ui, `applications/${application}`);
  await page
    .getByRole("link", { name: /^greet #/ })
    .last()
    .click();
  await expect(region(page, "Log")).toContainText("<script data-injected>");
  await expect(region(page, "Values")).toContainText("<script data-injected>");
  await expect(page.locator("[data-injected]")).toHaveCount(0);
  for (const character of "\x07\x1b\u202e") expect(await page.content()).not.toContain(character);
});

test("generated passwords reach neither a screen nor a response", async ({ page, cluster, ui, tour }) => {
  const namespace = tour.ready.split("/")[0];
  const secret = await cluster.kubectl(["get", "secret", "d8a-miniflux-credentials", "-n", namespace, "-o", "json"]);
  const canaries = Object.values<string>(JSON.parse(secret).data).flatMap((encoded) => [encoded, atob(encoded)]);
  expect(canaries).toHaveLength(4);

  const seen: string[] = [];
  await page.route("**/api/**", async (route) => {
    const response = await route.fetch();
    seen.push(await response.text());
    await route.fulfill({ response });
  });
  await open(page, ui);
  for (const stop of tour.stops) {
    await visit(page, stop);
    seen.push(await page.content());
    expect(
      seen.filter((text) => canaries.some((canary) => text.includes(canary))),
      stop.name,
    ).toEqual([]);
  }
  expect(seen.join()).toContain("admin: (redacted)");
  await page.unrouteAll({ behavior: "ignoreErrors" });
});
