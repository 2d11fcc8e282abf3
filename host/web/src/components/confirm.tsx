// The dialog that every change to the cluster goes through, and the message that follows it.

import type { ComponentChildren } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Action, ApiError, perform } from "../api/client";
import { refreshAll } from "../api/resource";
import type { Subject } from "../api/subject";
import { Cli } from "./command";
import { Icon } from "./icon";
import { Failure } from "./loaded";

const TOAST_MS = 6000;
const DONE = "barbless:done";

interface Props {
  title: string;
  subject: Subject;
  /** Missing while the form is incomplete. */
  action?: Action | (() => Promise<void>);
  /** The arguments of the equivalent `barbless` command. */
  words: string[];
  button: string;
  danger?: boolean;
  /** Announced after the action has succeeded. */
  done: string;
  onClose: () => void;
  children: ComponentChildren;
}

export function Confirm({ title, subject, action, words, button, danger, done, onClose, children }: Props) {
  const id = useId();
  const dialog = useRef<HTMLDialogElement>(null);
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<ApiError>();
  useLayoutEffect(() => dialog.current?.showModal(), []);

  async function submit() {
    if (!action || busy) return;
    setBusy(true);
    setError(undefined);
    try {
      await (typeof action === "function" ? action() : perform(subject, action));
      dispatchEvent(new CustomEvent(DONE, { detail: done }));
      dialog.current?.close();
    } catch (thrown) {
      setError(ApiError.of(thrown));
    }
    setBusy(false);
    refreshAll();
  }

  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={onClose}>
      <div class="stack">
        <h2 id={id}>{title}</h2>
        {children}
        <div>
          <p class="label">In a terminal</p>
          <Cli words={words} />
        </div>
        {error && <Failure error={error} />}
        <div class="actions">
          <button class="button" autofocus onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button class={`button ${danger ? "danger" : "primary"}`} aria-disabled={!action || busy} onClick={submit}>
            {busy && <span class="spinner" />}
            {button}
          </button>
        </div>
      </div>
    </dialog>
  );
}

/** Outlives the dialog, whose row often disappears with the action. */
export function Toast() {
  const [toast, setToast] = useState<{ text: string }>();
  useEffect(() => {
    const show = (event: Event) => setToast({ text: (event as CustomEvent<string>).detail });
    addEventListener(DONE, show);
    return () => removeEventListener(DONE, show);
  }, []);
  useEffect(() => {
    const timer = setTimeout(() => setToast(undefined), TOAST_MS);
    return () => clearTimeout(timer);
  }, [toast]);
  return (
    <div role="status">
      {toast && (
        <p class="toast">
          <Icon name="good" />
          {toast.text}
        </p>
      )}
    </div>
  );
}
