import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Icon } from "./icon";

interface Props {
  summary: ComponentChildren;
  initiallyOpen?: boolean;
  children: ComponentChildren;
}

/** A row that opens. Its content is rendered only while it is open. */
export function Disclosure({ summary, initiallyOpen = false, children }: Props) {
  const [open, setOpen] = useState(initiallyOpen);
  return (
    <div class="disclosure">
      <button class="summary" aria-expanded={open} onClick={() => setOpen(!open)}>
        <Icon name={open ? "down" : "right"} />
        {typeof summary === "string" ? <span class="grow">{summary}</span> : summary}
      </button>
      {open && children}
    </div>
  );
}
