// The dialog for `barbless rollback`, with the plan that `--dry-run` prints.

import type { List, RollbackPlan } from "../../api/documents";
import { useResource } from "../../api/resource";
import { type Subject, apiPath, spelled } from "../../api/subject";
import { Confirm } from "../../components/confirm";
import { Notice } from "../../components/layout";
import { Loaded } from "../../components/loaded";
import { Losses } from "../../components/losses";
import { ObjectChanges } from "./changes";

interface Props {
  subject: Subject;
  revision: number;
  onClose: () => void;
}

/** An object that the API server refuses now may be accepted once the objects before it are restored. */
const isPossible = (plan: RollbackPlan) => plan.review !== undefined;

function Plan({ plan }: { plan: RollbackPlan }) {
  const { problem, needsApproval, review, from, changes } = plan;
  return (
    <>
      {problem && (
        <Notice tone="bad" title={review ? "This rollback may fail" : "This rollback would not be applied"}>
          <p class="message">
            <span class="tag">{problem.reason}</span> {problem.message}
          </p>
        </Notice>
      )}
      {needsApproval.length > 0 && (
        <Notice tone="warn" title="It would delete data, and waits for your approval first">
          <p class="message">{needsApproval.join(", ")}</p>
        </Notice>
      )}
      {review && <Losses review={review} />}
      {isPossible(plan) && (
        <section class="plan" aria-label="Plan">
          <p>It starts from revision {from}.</p>
          <ObjectChanges changes={changes} />
        </section>
      )}
    </>
  );
}

export function RollbackDialog({ subject, revision, onClose }: Props) {
  const name = spelled(subject);
  const path = apiPath(subject, `history?revision=${revision}&planRollback=true`);
  const resource = useResource<List<RollbackPlan>>(path, { once: true });
  const plan = resource.data?.items[0];
  const { scope, objectChanges } = plan?.review ?? {};
  return (
    <Confirm
      title={`Roll ${name} back to revision ${revision}`}
      subject={subject}
      action={
        plan && isPossible(plan) ? { action: "rollback", revision, from: plan.from, scope, objectChanges } : undefined
      }
      words={["rollback", name, `${revision}`]}
      button="Roll back"
      danger
      done={`Requested a rollback of ${name}`}
      onClose={onClose}
    >
      <p>The objects of that revision are restored, and stay until the rendered objects change.</p>
      <Loaded resource={resource} what="the plan">
        {() => plan && <Plan plan={plan} />}
      </Loaded>
    </Confirm>
  );
}
