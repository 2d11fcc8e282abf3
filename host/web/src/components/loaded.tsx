// The loading, forbidden, missing and failed states of a resource.

import type { ComponentChildren } from "preact";
import type { ApiError } from "../api/client";
import { type Resource, refreshAll } from "../api/resource";
import { Empty, Notice } from "./layout";
import { Prose } from "./prose";

function advice(error: ApiError): string {
  if (error.isDisconnected) return "Check that barbless ui or barbless dev is still running.";
  if (error.isForbidden) {
    return "The UI has exactly the permissions of your kubeconfig. Ask an administrator for access, or start barbless ui with another context.";
  }
  return error.status === 404 ? "It may have been deleted." : "";
}

function Explanation({ error }: { error: ApiError }) {
  return (
    <>
      <p class="message">
        <span class="tag">{error.reason}</span> {error.message}
      </p>
      {error.hint && <Prose text={error.hint} />}
      {(error.isForbidden || !error.hint) && advice(error) && <p>{advice(error)}</p>}
    </>
  );
}

/** The failure of an action. */
export function Failure({ error }: { error: ApiError }) {
  return (
    <div role="alert">
      <Notice tone="bad" title={error.isForbidden ? "You are not allowed to do this" : "The action failed"}>
        <Explanation error={error} />
      </Notice>
    </div>
  );
}

/** The failure of a part without which the screen is still useful. The banner already reports a disconnection. */
export function Warning({ error, title }: { error?: ApiError; title: string }) {
  if (!error || error.isDisconnected) return null;
  return (
    <Notice tone="warn" title={title}>
      <Explanation error={error} />
    </Notice>
  );
}

interface Props<T> {
  resource: Resource<T>;
  /** Completes "Loading …". */
  what: string;
  children: (data: T) => ComponentChildren;
}

export function Loaded<T>({ resource: { data, error }, what, children }: Props<T>) {
  if (data !== undefined) {
    return (
      <>
        <Warning error={error} title={`Cannot refresh ${what}; showing the last data`} />
        {children(data)}
      </>
    );
  }
  if (!error) {
    return (
      <p class="loading" role="status">
        <span class="spinner" />
        Loading {what}…
      </p>
    );
  }
  const verb = error.isForbidden ? "You are not allowed to see" : error.status === 404 ? "Cannot find" : "Cannot load";
  return (
    <Empty icon={error.isForbidden ? "lock" : "warn"} title={`${verb} ${what}`}>
      <Explanation error={error} />
      <button class="button" onClick={refreshAll}>
        Try again
      </button>
    </Empty>
  );
}
