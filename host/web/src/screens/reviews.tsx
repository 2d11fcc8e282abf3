// The list of everything that waits for an approval.

import type { List, ApplicationRow as Row } from "../api/documents";
import { useNamespaced } from "../api/namespaced";
import { useResource } from "../api/resource";
import { pageOf, spelled } from "../api/subject";
import { FallbackNote, NamespaceInput, Search } from "../components/filters";
import { Empty, PageHeader } from "../components/layout";
import { Loaded, Warning } from "../components/loaded";
import { Paged } from "../components/paging";
import { State } from "../components/state";
import { type Column, Table } from "../components/table";
import { matches } from "../format";
import { useFilters } from "../router";
import { PACKAGE_COLUMN } from "./applications";

const COLUMNS: Column<Row>[] = [
  {
    title: "Name",
    class: "lead",
    cell: (row) => (
      <>
        <a class="name" href={pageOf(row, "review")}>
          {spelled(row)}
        </a>
        <p class="muted clamp">{row.message}</p>
      </>
    ),
  },
  {
    title: "Waits for",
    cell: (row) => <State tone="warn" state={row.pending === "deletion" ? "Deletion" : "Permissions"} />,
  },
  PACKAGE_COLUMN,
];

export function ReviewsScreen() {
  const filter = useFilters();
  const applications = useNamespaced<Row>("applications", filter("namespace"));
  const modules = useResource<List<Row>>(filter("namespace") ? null : "/api/ui/modules");
  const rows = [...(applications.data?.items ?? []), ...(modules.data?.items ?? [])];
  const waiting = rows.filter((row) => row.pending && matches(filter("q"), spelled(row), row.package));
  const onlyModules = waiting.length > 0 && !applications.data;
  return (
    <>
      <PageHeader title="Reviews" />
      <div class="card">
        <div class="toolbar">
          <Search label="Search" />
          <NamespaceInput known={rows.map((row) => row.namespace)} fallback={applications.fallback} />
        </div>
        <FallbackNote fallback={applications.fallback} />
        {onlyModules && <Warning error={applications.error} title="Applications are not shown" />}
        {!modules.error?.isForbidden && <Warning error={modules.error} title="Cannot load the modules" />}
        <Loaded resource={onlyModules ? modules : applications} what="the applications">
          {() =>
            waiting.length ? (
              <Paged items={waiting}>{(page) => <Table rows={page} columns={COLUMNS} keyOf={spelled} />}</Paged>
            ) : (
              <Empty
                icon="good"
                title={filter("q") ? "No review matches the search" : "Nothing is waiting for approval"}
              >
                <p>
                  A version that requests more permissions appears here, and so does a change that would delete data.
                </p>
              </Empty>
            )
          }
        </Loaded>
      </div>
    </>
  );
}
