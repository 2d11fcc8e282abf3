/** Reads objects during a run, except in `afterRender`. It needs the verb `watch` for the kind, and a package needs the interface `cluster`. */

import { host } from "./host.ts";
import { type KubernetesObject, type ObjectRef, RequestError } from "./index.ts";
import { fromJson } from "./json.ts";

export interface ListOptions {
  /** Default: that of an application, and all namespaces for a module. */
  namespace?: string;
  /** As in kubectl, such as `app=web`. */
  labelSelector?: string;
  fieldSelector?: string;
}

function requireStrings(usage: string, ...values: unknown[]): void {
  if (values.some((it) => typeof it !== "string")) throw new TypeError(`write ${usage}, with strings`);
}

/** Returns `undefined` if the object does not exist. */
export function get<T = KubernetesObject>(target: ObjectRef): T | undefined {
  const { apiVersion, kind, namespace = "", name } = target;
  requireStrings("get({ apiVersion, kind, name })", apiVersion, kind, namespace, name);
  const text = RequestError.around(() => host.cluster.get(apiVersion, kind, namespace, name));
  return text === undefined ? undefined : fromJson<T>(text);
}

export function list<T = KubernetesObject>(query: { apiVersion: string; kind: string } & ListOptions): T[];
export function list<T = KubernetesObject>(apiVersion: string, kind: string, options?: ListOptions): T[];
export function list<T>(first: string | ({ apiVersion: string; kind: string } & ListOptions), second = "", options: ListOptions = {}): T[] {
  const usage = "list({ apiVersion, kind, namespace, labelSelector, fieldSelector })";
  const query = typeof first === "string" ? { ...options, apiVersion: first, kind: second } : first;
  const { apiVersion, kind, namespace = "", labelSelector = "", fieldSelector = "", ...others } = query;
  // An ignored selector would list everything, and a hook may delete what it lists.
  if (Object.keys(others).length > 0 || (typeof first !== "string" && second)) throw new TypeError(`an option is not known; write ${usage}`);
  requireStrings(usage, apiVersion, kind, namespace, labelSelector, fieldSelector);
  const texts = RequestError.around(() => host.cluster.list(apiVersion, kind, namespace, labelSelector, fieldSelector));
  return texts.map((text) => fromJson<T>(text));
}
