import { useLayoutEffect, useState } from "preact/hooks";
import type { List } from "./documents";
import { type Resource, useResource } from "./resource";
import { useSession } from "./session";

export interface Namespaced<T> extends Resource<List<T>> {
  /** Set if all namespaces are forbidden, and this one is shown in their place. */
  fallback?: string;
}

/** A view of the chosen namespace, or else of all; if that is forbidden, of the kubeconfig's namespace. */
export function useNamespaced<T>(view: string, chosen: string): Namespaced<T> {
  const session = useSession();
  const [restricted, setRestricted] = useState(false);
  const fallback = restricted && !chosen ? session.namespace : undefined;
  const namespace = chosen || fallback;
  const scope = namespace ? `namespaces/${encodeURIComponent(namespace)}/` : "";
  const resource = useResource<List<T>>(`/api/v1/${scope}${view}`);
  const refused = !namespace && !restricted && resource.error?.isForbidden;
  useLayoutEffect(() => {
    if (refused) setRestricted(true);
  }, [refused]);
  return refused ? {} : { ...resource, fallback };
}
