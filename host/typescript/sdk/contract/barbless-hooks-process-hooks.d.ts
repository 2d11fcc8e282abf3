/** @module Interface barbless:hooks/process-hooks@0.1.2 **/
/**
 * The hooks of this component. Called once after loading. Must always return the same result.
 */
export function config(): Array<HookConfig>;
/**
 * Runs a hook.
 */
export function run(request: Request): Response;
/**
 * One hook.
 */
export interface HookConfig {
  /**
   * As in `hook-declaration`.
   */
  name: string,
  /**
   * Its configuration in the `v1` format of shell-operator, as YAML or JSON.
   */
  config: string,
}
/**
 * The snapshot of a kubernetes binding. Both texts have one JSON value per line, in the same order.
 */
export interface Snapshot {
  /**
   * Name of the binding.
   */
  binding: string,
  /**
   * The whole objects; empty if the binding does not keep them.
   */
  objects: string,
  /**
   * The results of the filter; empty if the binding has none.
   */
  filterResults: string,
}
/**
 * The input of a run.
 */
export interface Request {
  /**
   * Index of the hook in the result of `config`.
   */
  hook: number,
  /**
   * The memory limit in bytes, for a garbage collector.
   */
  memoryLimit: bigint,
  /**
   * Environment variables.
   */
  environment: Array<[string, string]>,
  /**
   * A JSON array of binding contexts, without `snapshots` and `objects`.
   */
  bindingContext: string,
  /**
   * All snapshots of the hook.
   */
  snapshots: Array<Snapshot>,
  /**
   * The values (JSON text). Those of a module are below its name in camelCase, next to `global`.
   */
  values: string,
  /**
   * The settings (JSON text), in the same layout.
   */
  configValues: string,
}
/**
 * The output of a run. Each text is a sequence of JSON values, and can be empty.
 */
export interface Response {
  /**
   * Why the hook failed. Only operations with `ignoreHookError` are then applied.
   */
  error?: string,
  /**
   * The content of `KUBERNETES_PATCH_PATH`.
   */
  operations: string,
  /**
   * The content of `VALUES_JSON_PATCH_PATH`.
   */
  values: string,
  /**
   * The content of `CONFIG_VALUES_JSON_PATCH_PATH`. A hook cannot change settings, so any patch fails the run.
   */
  configValues: string,
  /**
   * The content of `METRICS_PATH`.
   */
  metrics: string,
  /**
   * The content of `VALIDATING_RESPONSE_PATH` or `CONVERSION_RESPONSE_PATH`.
   */
  review: string,
}
