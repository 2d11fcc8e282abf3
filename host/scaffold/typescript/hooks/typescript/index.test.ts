import { runHook } from "barbless/testing";
import { expect, test } from "vitest";
import "./index.ts";

test("greets by name", async () => {
  const { values } = await runHook("greet", { settings: { greetingName: "world" } });
  expect(values).toEqual({ internal: { greeting: "Hello, world!" } });
});
