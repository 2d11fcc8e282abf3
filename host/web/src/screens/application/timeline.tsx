// Hook runs and the operator's own steps in one list, newest first.

import type { Dump, List, RunSummary, Step } from "../../api/documents";
import { useResource } from "../../api/resource";
import { type Subject, apiPath, pageOf, spelled } from "../../api/subject";
import { CliFooter } from "../../components/command";
import { Select, Toggle } from "../../components/filters";
import { Icon } from "../../components/icon";
import { Card, Empty } from "../../components/layout";
import { Loaded, Warning } from "../../components/loaded";
import { Paged } from "../../components/paging";
import { type Tone, toneOfResult } from "../../components/state";
import { Clock } from "../../components/time";
import { count, duration } from "../../format";
import { useFilters } from "../../router";

const RUNS_MAX = 500;

interface Entry {
  key: string;
  started: string;
  us: number;
  tone: Tone;
  title: string;
  outcome: string;
  run?: RunSummary;
  /** Earlier runs of the same schedule, or earlier failures of the same kind, that this entry stands for. */
  repeats: number;
}

function entryOfRun(run: RunSummary): Entry {
  const effects = [
    run.operations && count(run.operations, "operation"),
    run.valuesChanges && count(run.valuesChanges, "value"),
    run.logLines && count(run.logLines, "log line"),
    run.attempt > 1 && `attempt ${run.attempt}`,
  ];
  const outcome = [run.result, ...effects].filter(Boolean).join(" · ");
  const tone = toneOfResult(run.result);
  return {
    key: `run ${run.run}`,
    started: run.started,
    us: run.usage.wallUs,
    tone,
    title: run.hook,
    outcome,
    run,
    repeats: 0,
  };
}

function entryOfStep({ what, started, ms, outcome, failed }: Step): Entry {
  return {
    key: `${started} ${what}`,
    started,
    us: ms * 1000,
    tone: failed ? "bad" : "good",
    title: what,
    outcome,
    repeats: 0,
  };
}

/** Orders entries that started in the same millisecond: a step that outlasted it must have been the last. */
const rank = (entry: Entry) => (entry.run ? 1 : entry.us ? 2 : 0);

/** Keeps frequent schedules and retries from pushing everything else off the page. */
function withoutRepeats(entries: Entry[]): Entry[] {
  const schedules = new Map<string, Entry>();
  const failures = new Map<string, Entry>();
  const causeOf = ({ run, outcome }: Entry) => (run ? `${run.binding} ${run.result} ${run.message}` : outcome);
  return entries.filter((entry) => {
    const isFailure = entry.tone === "bad";
    const isSchedule = entry.run?.binding === "schedule" && entry.tone === "good";
    const later = (isFailure ? failures : schedules).get(entry.title);
    if (later && (isSchedule || (isFailure && causeOf(later) === causeOf(entry)))) {
      later.repeats++;
      return false;
    }
    if (isSchedule) schedules.set(entry.title, entry);
    else schedules.clear();
    if (isFailure) failures.set(entry.title, entry);
    else failures.delete(entry.title);
    return true;
  });
}

function Line({ subject, entry, longestUs }: { subject: Subject; entry: Entry; longestUs: number }) {
  const { run } = entry;
  const earlier = `and ${count(entry.repeats, entry.tone === "bad" ? "identical failure" : "earlier run")}`;
  return (
    <li class={`${entry.tone} ${run ? "run" : "step"}`}>
      <Clock time={entry.started} />
      <span class="marker">
        <Icon name={entry.tone} />
      </span>
      <div class="what">
        <span class="inline">
          {run ? (
            <>
              <a class="name" href={pageOf(subject, "runs", run.run)}>
                {run.hook} <span class="muted">#{run.run}</span>
              </a>
              <span class="tag">{run.binding}</span>
            </>
          ) : (
            <span class="step-name">{entry.title}</span>
          )}
          {entry.outcome !== "done" && <span class="muted message">{entry.outcome}</span>}
          {entry.repeats > 0 &&
            (run ? (
              <a href={`${pageOf(subject, "timeline")}?${new URLSearchParams({ hook: entry.title })}`}>{earlier}</a>
            ) : (
              <span class="muted">{earlier}</span>
            ))}
        </span>
        {run?.message && <p class="message problem">{run.message}</p>}
      </div>
      <span class="took">
        {entry.us ? duration(entry.us) : "< 1 ms"}
        <span class="bar" style={{ "--share": entry.us / longestUs }} />
      </span>
    </li>
  );
}

export function Timeline({ subject }: { subject: Subject }) {
  const filter = useFilters();
  const [hook, failed] = [filter("hook"), filter("failed")];
  const query = new URLSearchParams({ tail: `${RUNS_MAX}`, ...(hook && { hook }), ...(failed && { failed: "true" }) });
  const runs = useResource<List<RunSummary>>(apiPath(subject, `runs?${query}`));
  const dump = useResource<List<Dump>>(apiPath(subject, "dump"));
  const state = dump.data?.items[0];
  const steps = hook ? [] : (state?.steps ?? []).filter((step) => !failed || step.failed);

  const all = [...(runs.data?.items ?? []).map(entryOfRun), ...steps.map(entryOfStep)]
    .sort((a, b) => Date.parse(a.started) - Date.parse(b.started) || rank(a) - rank(b))
    .reverse();
  const entries = hook ? all : withoutRepeats(all);
  const hooks = state?.package?.hooks.map((it) => it.name) ?? [];

  return (
    <Card
      title="Timeline"
      aside={
        <>
          <Toggle name="failed" label="Only failures" />
          <Select name="hook" label="Hook" all="All hooks and steps" options={hooks} />
        </>
      }
    >
      {runs.data && <Warning error={dump.error} title="Cannot load the operator's steps" />}
      <Loaded resource={runs} what="the hook runs">
        {() =>
          entries.length ? (
            <Paged items={entries}>
              {(page) => {
                const longestUs = Math.max(1, ...page.map((entry) => entry.us));
                return (
                  <ol class="timeline">
                    {page.map((entry) => (
                      <Line key={entry.key} subject={subject} entry={entry} longestUs={longestUs} />
                    ))}
                  </ol>
                );
              }}
            </Paged>
          ) : (
            <Empty icon="busy" title={hook || failed ? "Nothing matches these filters" : "Nothing has run yet"}>
              <p>Hook runs, renders and applies appear here as they end. A replica keeps only its own recent ones.</p>
            </Empty>
          )
        }
      </Loaded>
      <CliFooter
        words={["runs", spelled(subject), ...(hook ? ["--hook", hook] : []), ...(failed ? ["--failed"] : [])]}
      />
    </Card>
  );
}
