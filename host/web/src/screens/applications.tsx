// The list of applications and modules.

import { useMemo } from "preact/hooks";
import type { List, ApplicationRow as Row } from "../api/documents";
import { useNamespaced } from "../api/namespaced";
import { useResource } from "../api/resource";
import { pageOf, spelled } from "../api/subject";
import { CliFooter, Command } from "../components/command";
import { FallbackNote, NamespaceInput, Search, Select } from "../components/filters";
import { Icon } from "../components/icon";
import { Empty, PageHeader } from "../components/layout";
import { Loaded, Warning } from "../components/loaded";
import { OperatorNotice } from "../components/operator-notice";
import { Paged } from "../components/paging";
import { shownState, State, TONES, toneOf, toneOfResult } from "../components/state";
import { type Column, Table } from "../components/table";
import { Relative } from "../components/time";
import { matches, number } from "../format";
import { setFilters, useFilters } from "../router";
import { ModuleOrder } from "./module-order";

const urgency = (state: string | null) => TONES.indexOf(toneOf(state));
const kindOf = (row: Row) => (row.namespace === null ? "Module" : "Application");
const withShownState = (row: Row): Row => ({ ...row, state: shownState(row, row.health) });

/** The most urgent first, then by name. */
function sorted(rows: Row[]): Row[] {
  const keyed = rows.map((row) => ({
    row,
    key: `${Math.min(urgency(row.state), urgency(row.health))}${spelled(row)}`,
  }));
  return keyed.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ row }) => row);
}

export function Version({ row }: { row: Pick<Row, "version" | "currentVersion" | "rolledBack"> }) {
  const { version, currentVersion, rolledBack } = row;
  const isChanging = currentVersion && version && currentVersion.replace(/^v/, "") !== version.replace(/^v/, "");
  if (rolledBack) return <>{`${currentVersion ?? ""} (rolled back${isChanging ? ` from ${version}` : ""})`}</>;
  return <>{isChanging ? `${currentVersion} → ${version}` : version || currentVersion}</>;
}

export const PACKAGE_COLUMN: Column<Row> = {
  title: "Package",
  cell: (row) => (
    <>
      {row.package}{" "}
      <span class="muted">
        <Version row={row} />
      </span>
    </>
  ),
};

const COLUMNS: Column<Row>[] = [
  {
    title: "Name",
    class: "lead",
    cell: (row) => (
      <>
        <a class="name" href={pageOf(row)}>
          <span class="muted">{row.namespace ?? "module"}/</span>
          {row.standaloneRelease ?? row.name}
        </a>
        {row.message && <p class="muted clamp">{row.message}</p>}
      </>
    ),
  },
  {
    title: "State",
    cell: (row) => (
      <span class="inline">
        <State state={row.state} />
        {row.pending && (
          <a href={pageOf(row, "review")} aria-label={`Review ${spelled(row)}`}>
            Review
          </a>
        )}
      </span>
    ),
  },
  { title: "Health", cell: (row) => row.health && <State state={row.health} quiet /> },
  PACKAGE_COLUMN,
  {
    title: "Last run",
    cell: ({ lastRun, ...row }) =>
      lastRun && (
        <span class="inline">
          <a class="plain" href={pageOf(row, "runs", lastRun.id)} title={lastRun.result}>
            <State state={lastRun.hook} tone={toneOfResult(lastRun.result)} quiet />
            <span class="visually-hidden">{lastRun.result}</span>
          </a>
          <span class="muted">
            <Relative time={lastRun.startTime} />
          </span>
        </span>
      ),
  },
];

function StateFilter({ rows }: { rows: Row[] }) {
  const chosen = useFilters()("state");
  const counts = new Map<string, number>(chosen ? [[chosen, 0]] : []);
  for (const { state } of rows) counts.set(state, (counts.get(state) ?? 0) + 1);
  const states = [...counts].sort(([a], [b]) => urgency(a) - urgency(b) || a.localeCompare(b));
  return (
    <div class="tiles" role="group" aria-label="Filter by state">
      <button aria-pressed={!chosen} onClick={() => setFilters({ state: "" })}>
        <span class="state idle">
          <Icon name="box" />
          <span>All</span>
        </span>
        <strong>{number(rows.length)}</strong>
      </button>
      {states.map(([state, total]) => (
        <button
          key={state}
          aria-pressed={state === chosen}
          onClick={() => setFilters({ state: state === chosen ? "" : state })}
        >
          <State state={state} quiet />
          <strong>{number(total)}</strong>
        </button>
      ))}
    </div>
  );
}

function NoRows({ filtered }: { filtered: boolean }) {
  if (!filtered) {
    return (
      <Empty title="No applications yet">
        <p>Install a release or create an Application, and it appears here. To try a package without a cluster:</p>
        <Command line="barbless new hello && barbless dev hello" />
      </Empty>
    );
  }
  return (
    <Empty icon="search" title="Nothing matches these filters">
      <a href="#/">Clear the filters</a>
    </Empty>
  );
}

export function ApplicationsScreen() {
  const filter = useFilters();
  const [search, state, health, kind, namespace] = [
    filter("q"),
    filter("state"),
    filter("health"),
    filter("kind"),
    filter("namespace"),
  ];
  const applications = useNamespaced<Row>("applications", namespace);
  const modules = useResource<List<Row>>(namespace ? null : "/api/ui/modules");
  const rows = useMemo(
    () => sorted([...(applications.data?.items ?? []).map(withShownState), ...(modules.data?.items ?? [])]),
    [applications.data, modules.data],
  );
  const shown = rows.filter(
    (row) =>
      (!state || row.state === state) &&
      (!health || row.health === health) &&
      (!kind || kindOf(row) === kind) &&
      matches(search, spelled(row), row.standaloneRelease, row.package, row.version, row.message),
  );
  const hasModules = Boolean(modules.data?.items.length);
  // A user may have access to modules and to no application.
  const onlyModules = hasModules && !applications.data && applications.error;
  const scope = namespace || applications.fallback;

  return (
    <>
      <PageHeader title={hasModules ? "Applications and modules" : "Applications"} />
      {rows.length > 0 && <StateFilter rows={rows} />}
      <div class="card">
        <div class="toolbar">
          <Search label="Search" />
          <NamespaceInput known={rows.map((row) => row.namespace)} fallback={applications.fallback} />
          <Select name="health" label="Health" all="Any health" options={rows.map((row) => row.health)} />
          {(hasModules || kind) && (
            <Select name="kind" label="Kind" all="Any kind" options={["Application", "Module"]} />
          )}
        </div>
        <OperatorNotice />
        <FallbackNote fallback={applications.fallback} />
        {applications.data?.notes?.map((note) => (
          <p key={note} class="note">
            <Icon name="lock" />
            <span>{note}</span>
          </p>
        ))}
        {onlyModules && <Warning error={applications.error} title="Applications are not shown" />}
        {!modules.error?.isForbidden && <Warning error={modules.error} title="Cannot load the modules" />}
        <Loaded resource={onlyModules ? modules : applications} what="the applications">
          {() =>
            shown.length ? (
              <Paged items={shown}>{(page) => <Table rows={page} columns={COLUMNS} keyOf={spelled} />}</Paged>
            ) : (
              <NoRows filtered={Boolean(search || state || health || kind || namespace)} />
            )
          }
        </Loaded>
        {kind !== "Module" && <CliFooter words={["get", ...(scope ? ["-n", scope] : ["-A"])]} />}
        {hasModules && kind !== "Application" && <CliFooter words={["get", "module/"]} />}
      </div>
      {hasModules && kind !== "Application" && <ModuleOrder />}
    </>
  );
}
