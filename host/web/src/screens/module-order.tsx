// The order in which a converge runs the modules.

import type { List, Scheduling } from "../api/documents";
import { useResource } from "../api/resource";
import { pageOf } from "../api/subject";
import { CliFooter } from "../components/command";
import { Card } from "../components/layout";
import { Loaded } from "../components/loaded";
import { Truncated } from "../components/paging";
import { State } from "../components/state";

interface Named {
  name: string;
}

interface Requirements {
  modules?: { mandatory?: Named[]; conditional?: Named[]; anyOf?: { modules: Named[] }[] };
}

function dependenciesOf(module: Scheduling): string[] {
  const { mandatory = [], conditional = [], anyOf = [] } = (module.requirements as Requirements | null)?.modules ?? {};
  return [...mandatory, ...conditional, ...anyOf.flatMap((it) => it.modules)].map((it) => it.name);
}

/** Critical modules come first, by weight. No module comes before one that it depends on. */
function ordered(modules: Scheduling[]): Scheduling[] {
  const byName = new Map(modules.map((it) => [it.name, it]));
  const seen = new Set<Scheduling>();
  const withDependencies = (module: Scheduling | undefined): Scheduling[] => {
    if (!module || seen.has(module)) return [];
    seen.add(module);
    return [...dependenciesOf(module).flatMap((name) => withDependencies(byName.get(name))), module];
  };
  return modules
    .toSorted((a, b) => Number(b.critical) - Number(a.critical) || (a.weight ?? 0) - (b.weight ?? 0))
    .flatMap(withDependencies);
}

export function ModuleOrder() {
  const scheduler = useResource<List<Scheduling>>("/api/v1/modules/scheduler");
  // The list above needs fewer permissions.
  if (scheduler.error?.isForbidden) return null;
  return (
    <Card title="Order of modules">
      <Loaded resource={scheduler} what="the order of modules">
        {({ items }) => (
          <Truncated items={ordered(items.filter((it) => it.weight !== undefined))}>
            {(shown) => (
              <ol class="rows">
                {shown.map((it) => (
                  <li key={it.name}>
                    <span class="task-state">
                      <State state={it.state} quiet />
                    </span>
                    <a class="name" href={pageOf(it)}>
                      {it.name}
                    </a>
                    {it.critical && <span class="tag">critical, weight {it.weight}</span>}
                    <span class="grow muted">
                      {dependenciesOf(it).length > 0 && `after ${dependenciesOf(it).join(", ")}`}
                    </span>
                  </li>
                ))}
              </ol>
            )}
          </Truncated>
        )}
      </Loaded>
      <CliFooter words={["debug", "scheduler", "module/"]} />
    </Card>
  );
}
