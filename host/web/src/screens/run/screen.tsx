// One hook run: what went in, what came out, and what it cost.

import type { Run } from "../../api/documents";
import { useResource } from "../../api/resource";
import { type Subject, apiPath, pageOf, spelled } from "../../api/subject";
import { Lines } from "../../components/code";
import { Card, Facts, Notice, PageHeader } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { Prose } from "../../components/prose";
import { State, toneOfResult } from "../../components/state";
import { Clock, Relative } from "../../components/time";
import { duration } from "../../format";
import { Requests, Snapshots, TriggerCard } from "./input";
import { Operations } from "./operations";
import { Log, Metrics, ValuesChanges } from "./output";
import { Reproduce } from "./reproduce";
import { UsageCard } from "./usage";

function Digest({ digest }: { digest: string }) {
  return <code title={digest}>{digest.replace("sha256:", "").slice(0, 12)}</code>;
}

function Summary({ run }: { run: Run }) {
  return (
    <Facts
      facts={[
        ["Trigger", run.binding],
        [
          "Started",
          <>
            <Clock time={run.started} />{" "}
            <span class="muted">
              <Relative time={run.started} />
            </span>
          </>,
        ],
        ["Duration", duration(run.usage.wallUs)],
        ["Attempt", `${run.attempt}`],
        ["Package", `${run.instance.packageName} ${run.instance.packageVersion}`],
        ["Component", <Digest digest={run.component} />],
        ["Input", <Digest digest={run.inputDigest} />],
      ]}
    />
  );
}

function Details({ subject, run }: { subject: Subject; run: Run }) {
  const tone = toneOfResult(run.result);
  return (
    <>
      {run.message && (
        <Notice tone={tone} title={tone === "bad" ? "The run failed" : "The run did not finish"}>
          <p class="message">{run.message}</p>
          {run.hint && <Prose text={run.hint} />}
        </Notice>
      )}
      <div class="columns">
        <div class="stack">
          {run.backtrace?.length ? (
            <Card title="Backtrace">
              <Lines lines={run.backtrace} />
            </Card>
          ) : null}
          <TriggerCard trigger={run.trigger} />
          <Snapshots run={run} />
          <Operations run={run} />
          <ValuesChanges run={run} />
          <Log lines={run.log} />
          <Metrics metrics={run.metrics} />
        </div>
        <div class="stack">
          <UsageCard usage={run.usage} limits={run.limits} />
          <Requests requests={run.requests} />
          <Reproduce subject={subject} run={run} />
        </div>
      </div>
    </>
  );
}

export function RunScreen({ subject, id }: { subject: Subject; id: number }) {
  const resource = useResource<Run>(apiPath(subject, `runs?run=${id}`), { once: true });
  const run = resource.data;
  return (
    <>
      <PageHeader
        title={run ? `${run.hook} #${id}` : `Run #${id}`}
        trail={[
          subject.namespace === null ? ["Modules", "#/?kind=Module"] : ["Applications", "#/"],
          [spelled(subject), pageOf(subject)],
        ]}
        badges={run && <State state={run.result} tone={toneOfResult(run.result)} />}
        actions={
          run && (
            <a class="button" href={`${pageOf(subject, "timeline")}?${new URLSearchParams({ hook: run.hook })}`}>
              All runs of this hook
            </a>
          )
        }
      >
        {run && <Summary run={run} />}
      </PageHeader>
      <Loaded resource={resource} what="this run">
        {(it) => <Details subject={subject} run={it} />}
      </Loaded>
    </>
  );
}
