// The parts of a plan that cannot be undone, or that its objects do not show.

import type { ScopedReview } from "../api/documents";
import { Notice } from "./layout";

export function AttachmentChanges({ lines }: { lines: string[] | undefined }) {
  if (!lines) return null;
  return (
    <Notice tone="warn" title="Attachments: removed (-), added (+) or changed (~)">
      {lines.map((it) => (
        <p key={it} class="message">
          {it}
        </p>
      ))}
    </Notice>
  );
}

export function Losses({ review }: { review: ScopedReview }) {
  const { deletedData, changedSecretKeys, prunedRevisions, attachmentChanges } = review;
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
      <AttachmentChanges lines={attachmentChanges} />
      {prunedRevisions && (
        <Notice tone="warn" title="Revisions that the history limit deletes">
          <p class="message">{prunedRevisions.join(", ")}</p>
        </Notice>
      )}
    </>
  );
}
