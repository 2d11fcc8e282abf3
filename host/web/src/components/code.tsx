// Logs, YAML and diffs. Lines wrap, so that nothing scrolls sideways out of view.

import { structuredPatch } from "diff";
import { useMemo } from "preact/hooks";
import { yaml } from "../format";
import { Truncated } from "./paging";

const LINES = 300;
/** Beyond this many changed lines, a diff shows a full replacement: the cost grows with the square. */
const EDITS_MAX = 2000;

export function Lines({ lines, classOf }: { lines: string[]; classOf?: (line: string) => string | undefined }) {
  return (
    <Truncated items={lines} step={LINES}>
      {(shown) => (
        <pre class="lines">
          {shown.map((line, index) => (
            <span key={index} class={classOf?.(line)}>
              {line}
              {"\n"}
            </span>
          ))}
        </pre>
      )}
    </Truncated>
  );
}

const linesOf = (text: string) => (text ? text.replace(/\n$/, "").split("\n") : []);

export function Yaml({ value }: { value: unknown }) {
  return <Lines lines={useMemo(() => linesOf(yaml(value)), [value])} />;
}

const DIFF_CLASSES: Record<string, string> = { "+": "added", "-": "removed", "@": "hunk" };

/** Lines of a unified diff. */
export const DiffLines = ({ lines }: { lines: string[] }) => (
  <Lines lines={lines} classOf={(line) => DIFF_CLASSES[line.charAt(0)]} />
);

function compare(before: unknown, after: unknown): string[] {
  const [old, next] = [before === undefined ? "" : yaml(before), after === undefined ? "" : yaml(after)];
  const patch =
    old === next ? undefined : structuredPatch("", "", old, next, "", "", { context: 3, maxEditLength: EDITS_MAX });
  // Two secrets can differ and still look the same after redaction.
  if (!patch) return [...linesOf(old).map((line) => `- ${line}`), ...linesOf(next).map((line) => `+ ${line}`)];
  return patch.hunks.flatMap((hunk) => [
    ...(hunk.newStart > 1 ? [`@@ line ${hunk.newStart}`] : []),
    ...hunk.lines.map((line) => `${line.charAt(0)} ${line.slice(1)}`),
  ]);
}

/** Compares two documents as YAML. `undefined` stands for an absent one. */
export function Diff({ before, after }: { before: unknown; after: unknown }) {
  return <DiffLines lines={useMemo(() => compare(before, after), [before, after])} />;
}
