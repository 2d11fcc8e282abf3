// One application or module: its header, the diagnosis, and the tabs below.

import { useRef, useState } from "preact/hooks";
import type { Diagnosis, Status, Tree } from "../../api/documents";
import { useResource } from "../../api/resource";
import { type Subject, apiPath, pageOf, spelled } from "../../api/subject";
import { RetryDialog, SkipDialog, UnskipDialog } from "../../components/actions";
import { Icon } from "../../components/icon";
import { Facts, Notice, PageHeader } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { shownState, State } from "../../components/state";
import { Relative } from "../../components/time";
import { Version } from "../applications";
import { QueuesOfSubject } from "../queues/screen";
import { Conditions } from "./conditions";
import { Resources } from "./resources";
import { Revisions } from "./revisions";
import { RunActionDialog } from "./run-action";
import { Timeline } from "./timeline";
import { Values } from "./values";
import { Why } from "./why";

const TABS = [
  { path: "timeline", label: "Timeline", Content: Timeline },
  { path: "resources", label: "Resources", Content: Resources },
  { path: "revisions", label: "Revisions", Content: Revisions },
  { path: "values", label: "Values", Content: Values },
  { path: "queues", label: "Queues", Content: QueuesOfSubject },
  { path: "conditions", label: "Conditions", Content: Conditions },
] as const;

/** The views that need no operator. */
const STANDALONE_TABS = [TABS[1], TABS[2]] as const;

/** A link only if it is an HTTP or HTTPS URL. */
function ExternalLink({ url, description }: { url: string; description?: string }) {
  if (!/^https?:\/\//i.test(url)) return <p title={description}>{url}</p>;
  return (
    <p>
      <a href={url} title={description} target="_blank" rel="noopener noreferrer">
        {url}
      </a>
    </p>
  );
}

function Summary({ status }: { status: Status }) {
  const { tracking } = status;
  return (
    <Facts
      facts={[
        ["Namespace", status.namespace],
        ["Package", status.package],
        ["Version", (status.version || status.currentVersion) && <Version row={status} />],
        ["Repository", status.repository],
        ["Health", status.health && <State state={status.health.status} quiet />],
        [
          "Progress",
          tracking?.remaining && `${tracking.completed} of ${tracking.completed + tracking.remaining} steps`,
        ],
        ["Maintenance", status.maintenance],
        ["Update", status.update?.message || status.update?.reason],
        ["Created", <Relative time={status.created} />],
        ["URLs", status.urls?.length && status.urls.map((it) => <ExternalLink key={it.url} {...it} />)],
        ...Object.entries(status.outputs ?? {}).map(([name, text]): [string, string] => [`Output ${name}`, text]),
      ]}
    />
  );
}

function Notices({ subject, status, onUnskip }: { subject: Subject; status: Status; onUnskip: () => void }) {
  const skipped = [...status.skippedHooks, ...(status.skipDeleteHooks ? ["all delete hooks"] : [])];
  return (
    <>
      {status.pending && (
        <Notice
          tone="warn"
          title={
            status.pending === "deletion"
              ? "A deletion is waiting for approval"
              : "Permissions are waiting for approval"
          }
          action={
            <a class="button primary" href={pageOf(subject, "review")}>
              Review
            </a>
          }
        />
      )}
      {skipped.length > 0 && (
        <Notice
          tone="warn"
          title={`Skipped: ${skipped.join(", ")}`}
          action={
            <button class="button" onClick={onUnskip}>
              Stop skipping…
            </button>
          }
        />
      )}
    </>
  );
}

export function ApplicationScreen({ subject, tab }: { subject: Subject; tab: string }) {
  const status = useResource<Status>(apiPath(subject, "status"));
  const isStandalone = Boolean(status.data?.standaloneRelease);
  const tabs = isStandalone ? STANDALONE_TABS : TABS;
  const current = tabs.find(({ path }) => path === tab) ?? tabs[0];
  const tree = useResource<Tree>(current.path === "resources" ? apiPath(subject, "tree") : null);
  // Both views read every object. A link to the resources gets its tree first.
  const mayDiagnose = useRef(false);
  mayDiagnose.current ||= tab !== "resources" || Boolean(tree.data ?? tree.error);
  const why = useResource<Diagnosis>(mayDiagnose.current ? apiPath(subject, "why") : null);
  const [dialog, setDialog] = useState<"retry" | "skip" | "unskip" | "run">();
  const close = () => setDialog(undefined);
  return (
    <>
      <PageHeader
        title={status.data?.standaloneRelease ?? subject.name}
        trail={
          subject.namespace === null
            ? [["Modules", "#/?kind=Module"]]
            : [
                ["Applications", "#/"],
                [subject.namespace, `#/?${new URLSearchParams({ namespace: subject.namespace })}`],
              ]
        }
        badges={status.data && <State state={shownState(status.data, status.data.health?.status)} />}
        actions={
          status.data &&
          !isStandalone && (
            <>
              <button class="button" onClick={() => setDialog("retry")}>
                <Icon name="retry" />
                Retry…
              </button>
              <button class="button" onClick={() => setDialog("skip")}>
                <Icon name="skip" />
                Skip hooks…
              </button>
              {subject.namespace !== null && (
                <button class="button" onClick={() => setDialog("run")}>
                  Run action…
                </button>
              )}
            </>
          )
        }
      >
        {status.data && <Summary status={status.data} />}
      </PageHeader>
      <Loaded resource={status} what={spelled(subject)}>
        {(it) => (
          <>
            <Notices subject={subject} status={it} onUnskip={() => setDialog("unskip")} />
            <Why subject={subject} status={it} why={why} />
            <nav class="tabs" aria-label="Views">
              {tabs.map(({ path, label }) => (
                <a key={path} href={pageOf(subject, path)} aria-current={path === current.path ? "page" : undefined}>
                  {label}
                </a>
              ))}
            </nav>
            <div class="stack tab-content">
              <current.Content subject={subject} status={it} tree={tree} />
            </div>
          </>
        )}
      </Loaded>
      {dialog === "run" && <RunActionDialog subject={subject} onClose={close} />}
      {dialog === "retry" && <RetryDialog subject={subject} onClose={close} />}
      {dialog === "skip" && <SkipDialog subject={subject} onClose={close} />}
      {dialog === "unskip" && <UnskipDialog subject={subject} onClose={close} />}
    </>
  );
}
