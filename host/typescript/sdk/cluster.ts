/** Reads objects during a run. The grant must name the interface `cluster`, and the verb `watch` for the kind. */

import { host } from "./host.ts";
import { type KubernetesObject, type ObjectRef, RequestError } from "./index.ts";

export function get<T = KubernetesObject>({ apiVersion, kind, namespace = "", name }: ObjectRef): T | undefined {
  const text = RequestError.around(() => host.cluster.get(apiVersion, kind, namespace, name));
  return text === undefined ? undefined : (JSON.parse(text) as T);
}

/** Without a namespace, it lists that of an application, and all namespaces for a module. */
export function list<T = KubernetesObject>(
  apiVersion: string,
  kind: string,
  { namespace = "", labelSelector = "", fieldSelector = "" } = {},
): T[] {
  const texts = RequestError.around(() => host.cluster.list(apiVersion, kind, namespace, labelSelector, fieldSelector));
  return texts.map((text) => JSON.parse(text) as T);
}
