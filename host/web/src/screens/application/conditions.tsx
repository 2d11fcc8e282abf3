import type { Condition, Status } from "../../api/documents";
import { type Subject, spelled } from "../../api/subject";
import { CliFooter } from "../../components/command";
import { Card, Empty } from "../../components/layout";
import { type Column, Table } from "../../components/table";
import { Relative } from "../../components/time";

const COLUMNS: Column<Condition>[] = [
  { title: "Condition", cell: (it) => <strong>{it.type}</strong> },
  { title: "Status", cell: (it) => <span class="tag">{it.status}</span> },
  { title: "Reason", cell: (it) => it.reason },
  { title: "Message", class: "wide", cell: (it) => it.message && <p class="message">{it.message}</p> },
  { title: "Changed", cell: (it) => <Relative time={it.lastTransitionTime} /> },
];

export function Conditions({ subject, status }: { subject: Subject; status: Status }) {
  const generation = `Generation ${status.generation}, observed ${status.observedGeneration ?? "none"}`;
  return (
    <Card title="Conditions" aside={<span class="muted">{generation}</span>}>
      {status.conditions?.length ? (
        <Table rows={status.conditions} columns={COLUMNS} keyOf={(it) => it.type} />
      ) : (
        <Empty title="The operator has not reported yet">
          <p>Check that it is running and watches this namespace.</p>
        </Empty>
      )}
      <CliFooter words={["status", spelled(subject)]} />
    </Card>
  );
}
