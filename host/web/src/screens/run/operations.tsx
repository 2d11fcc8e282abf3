// The operations that a run asked for, each with its result or denial.

import type { Operation, Run } from "../../api/documents";
import { Yaml } from "../../components/code";
import { Disclosure } from "../../components/disclosure";
import { Card } from "../../components/layout";
import { Truncated } from "../../components/paging";
import { State, type Tone } from "../../components/state";
import { qualified } from "../../format";

interface Outcome {
  label: string;
  tone: Tone;
  explanation?: string;
}

function outcomeOf(operation: Operation): Outcome {
  switch (operation.result) {
    case "done":
      return { label: "Done", tone: "good" };
    case "unchanged":
      return { label: "Unchanged", tone: "idle" };
    case "failed":
      return { label: "Failed", tone: "bad", explanation: `${operation.reason}: ${operation.message}` };
    case "skipped":
      if (operation.denial !== undefined) return { label: "Denied", tone: "bad", explanation: operation.denial };
      return { label: "Skipped", tone: "idle", explanation: "Not tried, because the run or another operation failed." };
    default:
      return { label: operation.result, tone: "idle" };
  }
}

function targetOf({ target, object, summary }: Operation): string {
  const written = object as { kind?: string; metadata?: { name?: string; namespace?: string } } | undefined;
  const { kind, namespace, name } = target ?? { kind: written?.kind, ...written?.metadata };
  return kind && name ? `${kind} ${qualified(namespace, name)}` : summary;
}

function contentOf({ object, target, subresource, patch, program, propagation }: Operation): unknown {
  return object ?? { target, subresource, patch, program, propagation };
}

export function Operations({ run }: { run: Run }) {
  const { operations } = run;
  return (
    <Card title="Operations" count={operations.length} aside={!operations.length && <span class="muted">None</span>}>
      <Truncated items={operations}>
        {(shown) =>
          shown.map((operation, index) => {
            const { label, tone, explanation } = outcomeOf(operation);
            return (
              <Disclosure
                key={index}
                summary={
                  <>
                    <span class="tag">{operation.operation}</span>
                    <code class="grow">{targetOf(operation)}</code>
                    <State state={label} tone={tone} />
                  </>
                }
              >
                {explanation && <p class={`explanation message ${tone}`}>{explanation}</p>}
                <Yaml value={contentOf(operation)} />
              </Disclosure>
            );
          })
        }
      </Truncated>
    </Card>
  );
}
