/** The imports of the contract that only the engines call. */

import type * as BaseValues from "../sdk/contract/barbless-hooks-base-values.js";
import type * as Crds from "../sdk/contract/barbless-hooks-crds.js";
import type * as Instance from "../sdk/contract/barbless-hooks-instance.js";
import type * as Metrics from "../sdk/contract/barbless-hooks-metrics.js";
import type * as Outputs from "../sdk/contract/barbless-hooks-outputs.js";
import type * as Release from "../sdk/contract/barbless-hooks-release.js";
import type * as RunState from "../sdk/contract/barbless-hooks-run-state.js";
import type * as ServerSideApply from "../sdk/contract/barbless-hooks-server-side-apply.js";
import type * as Settings from "../sdk/contract/barbless-hooks-settings.js";
import type * as Task from "../sdk/contract/barbless-hooks-task.js";
import type * as Values from "../sdk/contract/barbless-hooks-values.js";
import { type Host, host } from "../sdk/host.ts";

export interface Imports extends Host {
  baseValues: typeof BaseValues;
  crds: typeof Crds;
  instance: typeof Instance;
  metrics: Pick<typeof Metrics, "groupCounterAdd" | "groupGaugeSet" | "groupHistogramObserve" | "groupExpire">;
  outputs: typeof Outputs;
  release: typeof Release;
  runState: typeof RunState;
  serverSideApply: typeof ServerSideApply;
  settings: typeof Settings;
  /** `snapshots`, with the JSON text of each item in place of a handle. */
  projections: { open(binding: string): string[]; changed(): string[]; rendered(): string[] | undefined };
  task: typeof Task;
  values: typeof Values;
}

export const imports = host as Imports;
