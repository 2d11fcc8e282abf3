// Form controls whose values are filters in the URL.

import { useEffect, useId, useRef, useState } from "preact/hooks";
import { setFilters, useFilters } from "../router";
import { Icon } from "./icon";

/** The filter `q`. The key `/` focuses it. */
export function Search({ label }: { label: string }) {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const focus = (event: KeyboardEvent) => {
      if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target instanceof HTMLInputElement) return;
      event.preventDefault();
      input.current?.focus();
    };
    addEventListener("keydown", focus);
    return () => removeEventListener("keydown", focus);
  }, []);
  return (
    <span class="search">
      <Icon name="search" />
      <input
        ref={input}
        type="search"
        aria-label={label}
        aria-keyshortcuts="/"
        placeholder={label}
        value={useFilters()("q")}
        onInput={(event) => setFilters({ q: event.currentTarget.value })}
      />
    </span>
  );
}

export function Select({
  name,
  label,
  all,
  options,
}: {
  name: string;
  label: string;
  all: string;
  options: (string | null)[];
}) {
  const value = useFilters()(name);
  const choices = [...new Set([...options, value])].filter((it) => it !== null && it !== "").sort() as string[];
  return (
    <select aria-label={label} value={value} onChange={(event) => setFilters({ [name]: event.currentTarget.value })}>
      <option value="">{all}</option>
      {choices.map((choice) => (
        <option key={choice}>{choice}</option>
      ))}
    </select>
  );
}

export function Toggle({ name, label }: { name: string; label: string }) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={useFilters()(name) !== ""}
        onChange={(event) => setFilters({ [name]: event.currentTarget.checked ? "true" : "" })}
      />
      {label}
    </label>
  );
}

/** Free text, because a user may have access to namespaces that they cannot list. */
export function NamespaceInput({ known, fallback }: { known: (string | null)[]; fallback?: string }) {
  const id = useId();
  const chosen = useFilters()("namespace");
  const [draft, setDraft] = useState<string>();
  return (
    <>
      <input
        class="namespace"
        aria-label="Namespace"
        placeholder={fallback ?? "All namespaces"}
        list={id}
        value={draft ?? chosen}
        onInput={(event) => setDraft(event.currentTarget.value)}
        onChange={(event) => {
          setFilters({ namespace: event.currentTarget.value.trim() });
          setDraft(undefined);
        }}
      />
      <datalist id={id}>{[...new Set(known)].map((name) => name && <option key={name} value={name} />)}</datalist>
    </>
  );
}

export function FallbackNote({ fallback }: { fallback?: string }) {
  if (!fallback) return null;
  return (
    <p class="note">
      <Icon name="lock" />
      <span>
        You may not list all namespaces, so this shows <strong>{fallback}</strong>. Type another namespace and press
        Enter.
      </span>
    </p>
  );
}
