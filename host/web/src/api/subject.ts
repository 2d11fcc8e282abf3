// How an application or a module is named in commands, API paths and links.

export interface Subject {
  /** `null` for a module. */
  namespace: string | null;
  name: string;
}

/** As commands take it. An application in the namespace `module` needs the form with a dot. */
export const spelled = ({ namespace, name }: Subject) =>
  namespace === "module" ? `module.${name}` : `${namespace ?? "module"}/${name}`;

export function apiPath({ namespace, name }: Subject, view: string): string {
  const scope = namespace === null ? "modules" : `namespaces/${encodeURIComponent(namespace)}/applications`;
  return `/api/v1/${scope}/${encodeURIComponent(name)}/${view}`;
}

export function pageOf({ namespace, name }: Subject, ...rest: (string | number)[]): string {
  const scope = namespace === null ? ["modules"] : ["applications", namespace];
  return `#/${[...scope, name, ...rest].map(encodeURIComponent).join("/")}`;
}

/** The owner of the queue `NAMESPACE.NAME[/…]` or `module/NAME[/…]`. The queues that modules share have none. */
export function ownerOfQueue(queue: string): Subject | undefined {
  const [, module, namespace, name] = /^module\/([^/]+)|^([^/.]+)\.([^/]+)/.exec(queue) ?? [];
  if (module) return { namespace: null, name: module };
  return namespace && name ? { namespace, name } : undefined;
}
