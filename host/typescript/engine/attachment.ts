/** What the host says about an attached script. `ScriptOptions` in `host/package` writes it. */

import type { Context } from "../sdk/index.ts";

export interface ScriptOptions {
  requestsPermissions: boolean;
  allowsNoMatch: boolean;
  unknownInputs: ("chart" | "name" | "namespace")[];
}

/** The interpreter sets `options` when it loads an attachment. */
export const attachment: { options?: ScriptOptions } = {};

function throwOnRead(holder: object, key: string, message: string): void {
  const get = () => {
    throw new RangeError(message);
  };
  Object.defineProperty(holder, key, { get, set: get, enumerable: false });
}

/** Makes a script fail when it reads an input for which the host has only a stand-in. */
export function withholdUnknownInputs(ctx: Context<never>): void {
  const unknown = attachment.options?.unknownInputs ?? [];
  if (unknown.length === 0) return;
  // `ctx.edit` keeps using the original.
  ctx.instance = { ...ctx.instance };
  for (const input of unknown) {
    if (input === "chart") {
      const why = "a post-renderer gets only the manifests; import a JSON file, or use barbless install --attach";
      for (const key of ["values", "settings", "package"]) throwOnRead(ctx, key, `ctx.${key} is not known: ${why}`);
    } else {
      throwOnRead(ctx.instance, input, `ctx.instance.${input} is not known; pass --${input} to barbless post-render`);
    }
  }
}
