/** The exports of a component that ComponentizeJS builds. `build.mjs` adds the imports that the project uses. */

import type { Request } from "../sdk/contract/barbless-hooks-process-hooks.js";
import { type Call, config, hookCall, settingsCall } from "./runner.ts";

const complete = <Result>(call: Call<Result>) => call.run().then(call.succeeded, call.failed);

export const processHooks = { config, run: (request: Request) => complete(hookCall(request)) };
export const checkSettings = { check: (settings: string) => complete(settingsCall(settings)) };
