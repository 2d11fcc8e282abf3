// Small scripts that Node.js and Barbless must agree on. tests/it/languages/node_parity.rs runs them on both.

const sleep = (ms, value) => new Promise((resolve) => setTimeout(resolve, ms, value));
const hex = (buffer) => Array.from(new Uint8Array(buffer), (it) => it.toString(16).padStart(2, "0")).join("");
const utf8 = (text) => new TextEncoder().encode(text);
const json = async (...request) => (await fetch(...request)).json();
const date = new Date("2026-07-04T22:30:05Z");
const words = ["b", "A", "a", "B", "a-b", "a_b", "ab", "aB", "a.b", "a b", "10", "9", "09", "Z", "", "v1.10.0", "v1.9.4"];
const ascii = Array.from({ length: 95 }, (_, index) => String.fromCharCode(32 + index));

async function order(schedule) {
  const events = [];
  await new Promise((resolve) => schedule((name) => () => events.push(name), resolve));
  return events;
}

/** Each gives the same result on both, or throws an error of the same name. */
const same = {
  "sort by locale": () => words.toSorted((a, b) => a.localeCompare(b)),
  "sort all of ASCII": () => ascii.toSorted((a, b) => a.localeCompare(b, "en")),
  "sort numerically": () => words.toSorted((a, b) => a.localeCompare(b, undefined, { numeric: true })),
  "compare without case": () => ["a", "B"].map((it) => it.localeCompare("A", "en-US", { sensitivity: "base" })),
  "group digits": () => [0, -0, 10, 1000, 1234567.891, 0.0005, 999.9996, -1.5, 12345n].map((it) => it.toLocaleString()),
  "list by locale": () => [1000, null, "a"].toLocaleString("en-US"),
  "date by locale": () => [date.toLocaleDateString(), date.toLocaleTimeString("en-US"), new Date(0).toLocaleString("en-US", { timeZone: "UTC" })],
  "date as text": () => [String(date), date.toUTCString(), date.toDateString(), date.toTimeString()],
  "parse dates": () => ["2026-07-04", "2026-07-04T10:00:00.123456789+02:00", "Sat, 04 Jul 2026 22:30:05 GMT", "2026-07-04 10:00", "no"].map(Date.parse),
  "invalid date": () => new Date("no").toISOString(),
  "change case": () => ["straße".toLocaleUpperCase(), "İ".toLocaleLowerCase("en"), "é".normalize("NFD").length],
  "format numbers": () => [(1.005).toFixed(2), (2.5).toFixed(0), (1e21).toString(), (255).toString(16), (0.000001234).toPrecision(2)],
  "big integers": () => String(2n ** 64n / 3n),
  "regular expressions": () => [/(?<=v)(?<major>\d+)/.exec("v12.1").groups.major, /^\p{L}+$/u.test("é"), "a.b".replaceAll(".", "$&$&")],
  "order of keys": () => Object.keys({ b: 1, 2: 1, a: 1, 1: 1 }),
  "JSON with indentation": () => JSON.stringify({ a: [1, { b: undefined }], c: date, d: "\u2028\ud800" }, null, 2),
  "JSON with a reviver": () => JSON.parse('{"a":[1,2]}', (_, it) => (typeof it === "number" ? it * 2 : it)),
  "invalid JSON": () => JSON.parse("{a}"),
  "stack starts with the message": () => new RangeError("full").stack.split("\n")[0],
  "stack names the function": function named() {
    return new Error().stack.includes("named");
  },
  "stack can be replaced": () => Object.assign(new Error(), { stack: "own" }).stack,
  "cause of an error": () => new Error("a", { cause: 5 }).cause,
  "first promise": () => Promise.any([Promise.reject(1), sleep(2, "b")]),
  "settled promises": () => Promise.allSettled([Promise.reject(1), 2]),
  "base64 of Latin-1": () => [btoa("ÿ?"), atob(" aG k ")],
  "base64 of other text": () => btoa("€"),
  "invalid base64": () => atob("a"),
  "encode text": () => hex(utf8("é€\ud800")),
  "encode into a buffer": () => new TextEncoder().encodeInto("a€", new Uint8Array(3)),
  "decode invalid text": () => new TextDecoder().decode(new Uint8Array([0xef, 0xbb, 0xbf, 0x61, 0xff])),
  "decode strictly": () => new TextDecoder("utf-8", { fatal: true }).decode(new Uint8Array([0xff])),
  "clone": () => [...structuredClone(new Map([[1, { date, list: [/a/g.flags] }]]))],
  "clone a function": () => structuredClone({ run() {} }),
  "digests": () => Promise.all(["SHA-1", "sha-256", { name: "SHA-512" }].map(async (it) => hex(await crypto.subtle.digest(it, utf8("abc"))))),
  "unknown digest": () => crypto.subtle.digest("MD5", utf8("")),
  "UUID": () => /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/.test(crypto.randomUUID()),
  "random floats": () => crypto.getRandomValues(new Float32Array(1)),
  "relative URL": () => new URL("../b c?x=é#top", "https://Example.com:443/a/d/e").href,
  "URL of a database": () => ["username", "password", "hostname", "port", "pathname"].map((it) => new URL("postgres://u:p%40@db:5432/shop")[it]),
  "change a URL": () => Object.assign(new URL("http://a/"), { port: 80, password: "a/b", search: "q=1 2" }).href,
  "invalid URL": () => new URL("nothing"),
  "query": () => [String(new URLSearchParams({ a: "b c&~", n: 1 })), [...new URLSearchParams("?a=1&a=%C3%A9+&b")]],
  "headers": () => [...new Headers([["B", " 1 "], ["a", "2"], ["b", "3"], ["set-cookie", "x"], ["set-cookie", "y"]])],
  "invalid header": () => new Headers({ a: "b\nc" }),
  "request from a request": () => new Request("http://b/", new Request("http://a/", { method: "POST", body: "kept" })).text(),
  "GET with a body": () => new Request("http://a/", { body: "x" }),
  "response of JSON": async () => [Response.json([1]).headers.get("content-type"), await Response.json([1]).text(), new Response().body],
  "invalid status": () => new Response("", { status: 99 }),
  "read a body twice": async () => {
    const response = new Response("a");
    await response.text();
    return response.text();
  },
  "order of timers": () => order((note, done) => [setTimeout(note("a"), 5), setTimeout(note("b"), 5), queueMicrotask(note("micro")), setTimeout(done, 9)]),
  "cleared timer": () => order((note, done) => [clearTimeout(setTimeout(note("a"))), clearTimeout(+setTimeout(note("b"))), setTimeout(done, 5)]),
  "immediate": () => order((note, done) => [setImmediate(note("a")), clearImmediate(setImmediate(note("b"))), setImmediate(done)]),
  "interval": () => order((note, done) => {
    const timer = setInterval(() => note("tick")() === 3 && done(clearInterval(timer)), 2);
  }),
  "unreferenced timer": () => setTimeout(() => {}, 1e6).unref().hasRef(),
  "clock follows timers": async () => {
    const start = Date.now();
    await sleep(30);
    return Date.now() - start >= 25;
  },
  "abort reason": () => [AbortSignal.abort().reason.message, AbortSignal.any([AbortSignal.abort("why")]).reason],
  "console": () => ["time", "timeEnd", "group", "groupEnd", "count", "table", "trace"].map((it) => typeof console[it]),
  "fetch status": (url) => fetch(`${url}/missing`).then((it) => [it.ok, it.status, it.statusText, it.type]),
  "fetch without content": (url) => fetch(`${url}/empty`).then(async (it) => [it.status, it.body, await it.text()]),
  "post text": (url) => json(`${url}/echo`, { method: "post", body: "é" }),
  "post a form": (url) => json(`${url}/echo`, { method: "POST", body: new URLSearchParams({ a: "b c" }) }),
  "post bytes": (url) => json(new Request(`${url}/echo`, { method: "PUT", body: utf8("abc").subarray(1) })),
  "follow a redirect": (url) => fetch(`${url}/moved`, { method: "POST", body: "x" }).then(async (it) => [it.redirected, await it.json()]),
  "refuse a redirect": (url) => fetch(`${url}/moved`, { redirect: "error" }),
  "gzip": (url) => json(`${url}/gzip`, { headers: { "accept-encoding": "gzip" } }),
  "read a stream": async (url) => {
    let text = "";
    for await (const chunk of (await fetch(`${url}/echo`)).body) text += new TextDecoder().decode(chunk);
    return text;
  },
  "timeout of a request": (url) => fetch(`${url}/never`, { signal: AbortSignal.timeout(20) }),
  "timer aborts a request": (url) => {
    const controller = new AbortController();
    setTimeout(() => controller.abort(), 20);
    return fetch(`${url}/never`, controller);
  },
  "timer wins a race": (url) => Promise.race([fetch(`${url}/never`, { signal: AbortSignal.timeout(60) }), sleep(20, "timer")]),
  "requests overlap": (url) => Promise.all([json(`${url}/meet`), json(`${url}/meet`)]),
  "pause between requests": async (url) => {
    const first = await json(`${url}/time`);
    await sleep(200);
    return (await json(`${url}/time`)) - first >= 190;
  },
};

/** Each works on Node.js. On Barbless, it throws an error that has its name. */
const missing = {
  timeZone: () => date.toLocaleString("en-US", { timeZone: "Asia/Tokyo" }),
  weekday: () => date.toLocaleDateString("en-US", { weekday: "long" }),
  "de-DE": () => [1.5].toLocaleString("de-DE"),
  ASCII: () => "ä".localeCompare("z"),
  Intl: () => new Intl.Collator(),
  Buffer: () => Buffer.from("a"),
  process: () => process.env,
  Blob: () => new Blob([]),
  latin1: () => new TextDecoder("latin1"),
  transfer: () => structuredClone(1, { transfer: [new ArrayBuffer(1)] }),
  "node:os": () => import("node:os"),
  "crypto.subtle.importKey": () => crypto.subtle.importKey("raw", utf8("key"), { name: "HMAC", hash: "SHA-256" }, false, ["sign"]),
  ".blob": () => new Response("a").blob(),
  "Response.redirect": () => Response.redirect("http://a/"),
};

/** Runs all scripts, and posts their results. */
export async function report(url) {
  const results = { same: {}, missing: {} };
  for (const [name, script] of Object.entries(same)) {
    results.same[name] = await (async () => script(url))().catch((error) => ({ throws: error.name }));
  }
  for (const [name, script] of Object.entries(missing)) {
    results.missing[name] = await (async () => script())().then(() => null, (error) => error.stack.split("\n")[0]);
  }
  await fetch(`${url}/results`, { method: "POST", body: JSON.stringify(results) });
  return results;
}
