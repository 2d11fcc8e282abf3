// The dialog for `barbless rollback`, with the plan that `--dry-run` prints.

import type { List, RollbackPlan } from "../../api/documents";
import { useResource } from "../../api/resource";
import { type Subject, apiPath, spelled } from "../../api/subject";
import { Confirm } from "../../components/confirm";
import { Notice } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { ObjectChanges } from "./changes";

interface Props {
  subject: Subject;
  revision: number;
  onClose: () => void;
}

function Plan({ plan: { problem, needsApproval, prunedRevisions, changes } }: { plan: RollbackPlan }) {
  if (problem) {
    return (
      <Notice tone="bad" title="This rollback would not be applied">
        <p class="message">
          <span class="tag">{problem.reason}</span> {problem.message}
        </p>
      </Notice>
    );
  }
  return (
    <>
      {needsApproval.length > 0 && (
        <Notice tone="warn" title="It would delete data, and waits for your approval first">
          <p class="message">{needsApproval.join(", ")}</p>
        </Notice>
      )}
      {prunedRevisions && <p>Revisions that the history limit deletes: {prunedRevisions.join(", ")}</p>}
      <section class="plan" aria-label="Plan">
        <ObjectChanges changes={changes} />
      </section>
    </>
  );
}

export function RollbackDialog({ subject, revision, onClose }: Props) {
  const name = spelled(subject);
  const path = apiPath(subject, `history?revision=${revision}&planRollback=true`);
  const resource = useResource<List<RollbackPlan>>(path, { once: true });
  const plan = resource.data?.items[0];
  return (
    <Confirm
      title={`Roll ${name} back to revision ${revision}`}
      subject={subject}
      action={plan && !plan.problem ? { action: "rollback", revision, from: plan.from } : undefined}
      words={["rollback", name, `${revision}`]}
      button="Roll back"
      danger
      done={`Requested a rollback of ${name}`}
      onClose={onClose}
    >
      <p>The objects of that revision are restored, and stay until the settings or the version change.</p>
      <Loaded resource={resource} what="the plan">
        {() => plan && <Plan plan={plan} />}
      </Loaded>
    </Confirm>
  );
}
