// The schedules of hooks, and what keeps an application or module from running.

import type { List, Scheduling } from "../../api/documents";
import type { Resource } from "../../api/resource";
import { pageOf, spelled } from "../../api/subject";
import { CliFooter } from "../../components/command";
import { Card, None } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { Paged, Truncated } from "../../components/paging";
import { State } from "../../components/state";
import { type Column, Table } from "../../components/table";
import { Relative } from "../../components/time";
import { matches } from "../../format";
import { useFilters } from "../../router";

type Schedule = NonNullable<Scheduling["schedules"]>[number] & { owner: Scheduling };

const COLUMNS: Column<Schedule>[] = [
  {
    title: "Hook",
    cell: ({ owner, hook }) => (
      <a class="name" href={`${pageOf(owner, "timeline")}?${new URLSearchParams({ hook })}`}>
        {hook}
      </a>
    ),
  },
  { title: "Belongs to", cell: ({ owner }) => spelled(owner) },
  { title: "Binding", cell: ({ name }) => name },
  { title: "Schedule", cell: ({ crontab }) => <code>{crontab}</code> },
  {
    title: "Next run",
    class: "fixed",
    cell: ({ next }) => (next ? <Relative time={next} future /> : <span class="muted">unknown</span>),
  },
];

const obstaclesOf = ({ unmet = [], waitsFor = [], reasons = [] }: Scheduling) => [
  ...unmet.map(
    ({ subject, required, actual }) => `requires ${subject} ${required}${actual ? `, found ${actual}` : ""}`,
  ),
  ...(waitsFor.length ? [`waits for ${waitsFor.join(", ")}`] : []),
  ...reasons,
];

function Blocked({ items }: { items: Scheduling[] }) {
  return (
    <Card title="Not scheduled" count={items.length}>
      <Truncated items={items} step={25}>
        {(shown) => (
          <ul class="rows">
            {shown.map((it) => (
              <li key={spelled(it)}>
                <span class="task-state">
                  <State state={it.state} />
                </span>
                <a class="name" href={pageOf(it)}>
                  {spelled(it)}
                </a>
                <span class="grow muted message">{obstaclesOf(it).join("; ")}</span>
              </li>
            ))}
          </ul>
        )}
      </Truncated>
    </Card>
  );
}

export function Schedules({ resource, scope }: { resource: Resource<List<Scheduling>>; scope: string[] }) {
  const search = useFilters()("q");
  const items = resource.data?.items ?? [];
  const blocked = items.filter((it) => obstaclesOf(it).length && matches(search, spelled(it)));
  // In the server's order: sorting by the next run would move rows under the pointer.
  const schedules = items
    .flatMap((owner) => (owner.schedules ?? []).map((schedule) => ({ ...schedule, owner })))
    .filter((it) => matches(search, spelled(it.owner), it.hook));
  return (
    <>
      <Card title="Schedules" count={schedules.length}>
        <Loaded resource={resource} what="the schedules">
          {() =>
            schedules.length ? (
              <Paged items={schedules}>
                {(page) => (
                  <Table rows={page} columns={COLUMNS} keyOf={(it) => `${spelled(it.owner)} ${it.hook} ${it.name}`} />
                )}
              </Paged>
            ) : (
              <None>{search ? "No schedule matches the search." : "No hook has a schedule."}</None>
            )
          }
        </Loaded>
        <CliFooter words={["debug", "scheduler", ...scope]} />
      </Card>
      {blocked.length > 0 && <Blocked items={blocked} />}
    </>
  );
}
