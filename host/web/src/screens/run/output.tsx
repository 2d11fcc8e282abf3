// The values, log lines and metrics that a run produced.

import type { Run } from "../../api/documents";
import { Diff, Lines } from "../../components/code";
import { Card, None } from "../../components/layout";
import { Truncated } from "../../components/paging";

export function ValuesChanges({ run }: { run: Run }) {
  const changes =
    run.valuesDiff ??
    run.values.map((it) => ({ pointer: it.set ?? it.remove ?? "", before: undefined, after: it.value }));
  const note = !changes.length
    ? "No changes"
    : run.result === "Succeeded"
      ? ""
      : "Requested by a run that did not succeed";
  return (
    <Card title="Values" count={changes.length} aside={note && <span class="muted">{note}</span>}>
      {!run.valuesDiff && changes.length > 0 && (
        <None>The earlier values are unknown, because the run's input was not kept.</None>
      )}
      <Truncated items={changes} step={20}>
        {(shown) =>
          shown.map(({ pointer, before, after }, index) => (
            <div key={index}>
              <p class="subheader">
                <code class="grow">{pointer.replace(/^\/barbless:output:/, "output ")}</code>
                {after === undefined && <span class="tag">removed</span>}
              </p>
              {(before !== undefined || after !== undefined) && <Diff before={before} after={after} />}
            </div>
          ))
        }
      </Truncated>
    </Card>
  );
}

export function Log({ lines }: { lines: string[] }) {
  return (
    <Card title="Log" count={lines.length} aside={!lines.length && <span class="muted">Empty</span>}>
      {lines.length > 0 && <Lines lines={lines} classOf={(line) => /^(error|warn)/.exec(line)?.[0].concat("-line")} />}
    </Card>
  );
}

export function Metrics({ metrics }: { metrics: Run["metrics"] }) {
  if (!metrics.length) return null;
  return (
    <Card title="Metrics" count={metrics.length}>
      <Truncated items={metrics} step={20}>
        {(shown) => (
          <ul class="rows">
            {shown.map(({ kind, name, labels, value }, index) => (
              <li key={index}>
                <span class="tag">{kind}</span>
                <code class="grow">
                  {name} {labels ? JSON.stringify(labels) : ""}
                </code>
                <code>{value}</code>
              </li>
            ))}
          </ul>
        )}
      </Truncated>
    </Card>
  );
}
