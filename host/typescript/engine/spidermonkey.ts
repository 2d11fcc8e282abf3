/** The exports of a component that ComponentizeJS builds. `build.mjs` adds the imports that the project uses. */

import type * as Snapshots from "../sdk/contract/barbless-hooks-snapshots.js";
import type { Imports } from "./imports.ts";
import { type Call, type Fallible, bindingsFor, describe, describeControllers, hookCall, settingsCall } from "./runner.ts";

/** The bindings of ComponentizeJS take an error case from the `payload` of an exception. */
function unwrap<T>(result: Fallible<T>): T {
  if (result.tag === "err") throw Object.assign(new Error(result.val), { payload: result.val });
  return result.val;
}

function textsOf(snapshot: Snapshots.Snapshot): string[] {
  const dispose = (Symbol as { dispose?: symbol }).dispose ?? Symbol.for("dispose");
  return Array.from({ length: snapshot.len() }, (_, index) => {
    const item = snapshot.at(index) as Snapshots.Item & Record<symbol, () => void>;
    const text = item.json();
    item[dispose]();
    return text;
  });
}

export function projectionsOf(snapshots: typeof Snapshots): Imports["projections"] {
  return {
    open: (binding) => textsOf(snapshots.open(binding)),
    changed: () => textsOf(snapshots.changed()),
    rendered() {
      const snapshot = snapshots.rendered();
      return snapshot && textsOf(snapshot);
    },
  };
}

const complete = <Result>(call: Call<Result>) => call.run().then(call.succeeded, call.failed);

export const hooks = {
  describe: () => unwrap(describe()),
  bindingsFor: (name: string, settings: string) => unwrap(bindingsFor(name, settings)),
  run: (...parameters: Parameters<typeof hookCall>) => complete(hookCall(...parameters)),
};
export const controllers = { describe: describeControllers };
export const checkSettings = { check: (settings: string) => complete(settingsCall(settings)) };
