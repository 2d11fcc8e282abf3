// "Replay" and "Download as test case".

import { useState } from "preact/hooks";
import { ApiError, parse, perform } from "../../api/client";
import type { Run } from "../../api/documents";
import type { Replay } from "../../api/replay";
import { printable } from "../../api/printable";
import { type Subject, spelled } from "../../api/subject";
import { DiffLines } from "../../components/code";
import { Cli } from "../../components/command";
import { Icon } from "../../components/icon";
import { Card, Notice } from "../../components/layout";
import { Failure } from "../../components/loaded";

/** Long enough for the browser to have started the download. */
const BLOB_LIFETIME_MS = 60_000;

function download(fileName: string, content: string) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([content], { type: "application/yaml" }));
  link.download = fileName;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), BLOB_LIFETIME_MS);
}

function Comparison({ replay }: { replay: Replay }) {
  const names = replay.parts.filter((it) => it.identical === replay.identical).map((it) => it.part);
  return (
    <>
      <Notice
        tone={replay.identical ? "good" : "warn"}
        title={replay.identical ? "The replay is identical" : "The replay differs"}
      >
        <p>
          {replay.identical ? "Same" : "Different"} {names.join(", ")}.
        </p>
      </Notice>
      {replay.parts
        .flatMap((part) => part.differences)
        .map(({ title, lines, linesCut }, index) => (
          <div key={index}>
            <p class="label">{title}</p>
            <DiffLines lines={linesCut ? [...lines, `@@ ${linesCut} more lines`] : lines} />
          </div>
        ))}
    </>
  );
}

export function Reproduce({ subject, run }: { subject: Subject; run: Run }) {
  const [busy, setBusy] = useState<string>();
  const [result, setResult] = useState<{ replay?: Replay; saved?: string; error?: ApiError }>({});
  const words = ["replay", run.run, spelled(subject)];
  const unavailable = run.replayable === false;

  async function start(action: "replay" | "testCase") {
    if (busy || unavailable) return;
    setBusy(action);
    setResult({});
    try {
      const body = await perform(subject, { action, run: run.run });
      if (action === "replay") setResult({ replay: parse<Replay>(body) });
      else {
        // Not `parse`: the file must keep every character.
        const { fileName, content } = JSON.parse(body) as { fileName: string; content: string };
        download(printable(fileName), content);
        setResult({ saved: printable(fileName) });
      }
    } catch (thrown) {
      setResult({ error: ApiError.of(thrown) });
    }
    setBusy(undefined);
  }

  const button = (action: "replay" | "testCase", label: string) => (
    <button class="button" aria-disabled={unavailable || busy !== undefined} onClick={() => start(action)}>
      {busy === action ? <span class="spinner" /> : <Icon name={action === "replay" ? "play" : "download"} />}
      {label}
    </button>
  );
  return (
    <Card title="Reproduce">
      <div class="card-body stack tight">
        <p class="muted">
          {unavailable
            ? "This run's input was not kept. Give the operator a --data-dir to replay later runs."
            : "Runs the hook again on your machine, with the recorded input. Nothing is applied."}
        </p>
        {button("replay", "Replay")}
        <Cli words={words} />
        <p class="muted">A test case has the run's whole input, with secrets in plain text.</p>
        {button("testCase", "Download as test case")}
        <Cli words={[...words, "--save-fixture", `tests/run-${run.run}.yaml`]} />
        <div class="stack tight" role="status">
          {result.replay && <Comparison replay={result.replay} />}
          {result.saved && (
            <Notice tone="good" title={`Downloaded ${result.saved}`}>
              <p>
                Replace any secrets, move it to the package's <code>tests/</code> and run <code>barbless test</code>.
              </p>
            </Notice>
          )}
        </div>
        {result.error && <Failure error={result.error} />}
      </div>
    </Card>
  );
}
