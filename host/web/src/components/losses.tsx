// The parts of a plan that cannot be undone.

import type { ScopedReview } from "../api/documents";
import { Notice } from "./layout";

export function Losses({ review }: { review: ScopedReview }) {
  const { deletedData, changedSecretKeys, prunedRevisions } = review;
  return (
    <>
      {deletedData && (
        <Notice tone="bad" title="Data is deleted">
          <p class="message">{deletedData.join(", ")}</p>
        </Notice>
      )}
      {changedSecretKeys && (
        <Notice tone="warn" title="Secret keys that change">
          <p class="message">{changedSecretKeys.join(", ")}</p>
        </Notice>
      )}
      {prunedRevisions && (
        <Notice tone="warn" title="Revisions that the history limit deletes">
          <p class="message">{prunedRevisions.join(", ")}</p>
        </Notice>
      )}
    </>
  );
}
