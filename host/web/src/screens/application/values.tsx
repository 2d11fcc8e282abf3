// The effective values, one row for each leaf, with where it comes from.

import { useMemo } from "preact/hooks";
import type { Dump, List } from "../../api/documents";
import { useResource } from "../../api/resource";
import { type Subject, apiPath, pageOf, spelled } from "../../api/subject";
import { Yaml } from "../../components/code";
import { CliFooter } from "../../components/command";
import { Search, Select, Toggle } from "../../components/filters";
import { Card, Empty } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { Paged } from "../../components/paging";
import { type Column, Table } from "../../components/table";
import { matches } from "../../format";
import { useFilters } from "../../router";

interface Leaf {
  path: string;
  value: string;
  source: "Hook" | "Settings" | "Global values" | "Default";
  hook?: string;
}

const isContainer = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;
const child = (value: unknown, key: string) =>
  isContainer(value) && Object.hasOwn(value, key) ? value[key] : undefined;

function leavesOf(subject: Subject, dump: Dump): Leaf[] {
  const hooks = new Map(dump.valueOrigins.map(({ pointer, hook }) => [pointer, hook]));
  const leaves: Leaf[] = [];

  function visit(value: unknown, given: unknown, pointer: string, leaf: Omit<Leaf, "value">) {
    const hook = hooks.get(pointer) ?? leaf.hook;
    const entries = isContainer(value) ? Object.entries(value) : [];
    if (!entries.length && pointer) {
      const source = hook ? "Hook" : given === undefined ? leaf.source : "Settings";
      leaves.push({ path: leaf.path, value: JSON.stringify(value), source, hook });
    }
    for (const [key, item] of entries) {
      const path = Array.isArray(value) ? `${leaf.path}[${key}]` : leaf.path ? `${leaf.path}.${key}` : key;
      const below = `${pointer}/${key.replaceAll("~", "~0").replaceAll("/", "~1")}`;
      const source = subject.namespace === null && below === "/global" ? "Global values" : leaf.source;
      visit(item, child(given, key), below, { path, hook, source });
    }
  }

  // `dump.settings` includes the schema's defaults; `desired` has only what the user wrote.
  visit(dump.values, dump.desired?.settings, "", { path: "", source: "Default" });
  return leaves;
}

const columns = (subject: Subject): Column<Leaf>[] => [
  { title: "Path", class: "lead", cell: (leaf) => <code>{leaf.path}</code> },
  { title: "Value", class: "wide", cell: (leaf) => <code class="value">{leaf.value}</code> },
  {
    title: "Set by",
    cell: ({ hook, source }) =>
      hook ? (
        <a href={`${pageOf(subject, "timeline")}?${new URLSearchParams({ hook })}`}>hook {hook}</a>
      ) : (
        <span class={source === "Settings" ? "tag" : "muted"}>{source}</span>
      ),
  },
];

export function Values({ subject }: { subject: Subject }) {
  const filter = useFilters();
  const resource = useResource<List<Dump>>(apiPath(subject, "dump"));
  const dump = resource.data?.items[0];
  const leaves = useMemo(() => (dump ? leavesOf(subject, dump) : []), [dump]);
  const [search, source, asYaml] = [filter("q"), filter("source"), filter("yaml")];
  const shown = leaves.filter((it) => (!source || it.source === source) && matches(search, it.path, it.value, it.hook));
  return (
    <Card
      title="Effective values"
      aside={
        <>
          {!asYaml && <Search label="Search values" />}
          {!asYaml && <Select name="source" label="Source" all="Any source" options={leaves.map((it) => it.source)} />}
          <Toggle name="yaml" label="As YAML" />
        </>
      }
    >
      <Loaded resource={resource} what="the values">
        {() =>
          asYaml ? (
            <Yaml value={dump?.values} />
          ) : shown.length ? (
            <Paged items={shown}>
              {(page) => <Table rows={page} columns={columns(subject)} keyOf={(it) => it.path} />}
            </Paged>
          ) : (
            <Empty icon="search" title={leaves.length ? "No value matches these filters" : "No values"}>
              {!leaves.length && <p>Values appear once the package is loaded and its settings are valid.</p>}
            </Empty>
          )
        }
      </Loaded>
      <CliFooter words={["debug", "dump", spelled(subject), "-o", "yaml"]} />
    </Card>
  );
}
