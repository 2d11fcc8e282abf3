import { hook } from "barbless";

const hex = (buffer) => Array.from(new Uint8Array(buffer), (it) => it.toString(16).padStart(2, "0")).join("");
const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

const actions = {
  url() {
    const url = new URL("../b c?x=1&y=%C3%A9+z#top", "https://user@Example.com:443/a/d/e");
    const before = [url.href, url.origin, url.searchParams.get("y")];
    url.searchParams.set("x", "a&b");
    url.port = "8443";
    return [...before, url.href, URL.canParse("nothing")];
  },
  text() {
    const [bytes, decoder] = [new TextEncoder().encode("é€\ud800"), new TextDecoder()];
    return [hex(bytes), decoder.decode(bytes.subarray(0, 3), { stream: true }), decoder.decode(bytes.subarray(3, 5)), btoa("hi"), /^\p{L}+$/u.test("é")];
  },
  digest: async () => [hex(await crypto.subtle.digest("SHA-256", new TextEncoder().encode("abc"))), new Set(crypto.getRandomValues(new Uint8Array(9000)).subarray(4500)).size],
  clone() {
    const original = { when: new Date(5), map: new Map([["a", [1]]]) };
    original.self = original;
    const copy = structuredClone(original);
    original.map.get("a").push(2);
    return [copy.self === copy, copy.when.getTime(), copy.map.get("a")];
  },
  async timers() {
    const [start, order] = [Date.now(), []];
    setTimeout(() => order.push("late"), 25);
    clearTimeout(setTimeout(() => order.push("cancelled")));
    const interval = setInterval(() => order.push("tick"), 10);
    queueMicrotask(() => order.push("microtask"));
    await sleep(35);
    clearInterval(interval);
    await sleep(3_600_000);
    return [order, Date.now() - start, performance.now(), performance.timeOrigin === start];
  },
  async fetch() {
    const response = await fetch("https://api.example.com/old", { method: "POST", body: "x", signal: AbortSignal.timeout(500) });
    return [response.status, response.url, response.headers.get("X-Kind"), await response.json()];
  },
  denied: () => fetch("https://other.example.com/"),
  rejection() {
    [1].forEach(async () => {
      throw new Error("nobody awaits this");
    });
  },
  async handled() {
    const late = Promise.reject(new Error("caught"));
    await null;
    return late.catch((error) => error.message);
  },
  pending: () => new Promise(() => {}),
  recursion: () => 1 + actions.recursion(),
};

hook("web", { beforeHelm: 20 }, async ({ settings, values }) => {
  values.set("/internal/result", (await actions[settings.action]?.()) ?? "nothing");
});
