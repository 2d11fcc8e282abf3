// The boxes that screens are made of.

import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect } from "preact/hooks";
import { number } from "../format";
import { Icon, type IconName } from "./icon";
import type { Tone } from "./state";

interface Parent {
  children?: ComponentChildren;
}

interface PageHeaderProps extends Parent {
  title: string;
  /** Labels and links of the pages above this one. */
  trail?: [string, string][];
  badges?: ComponentChildren;
  actions?: ComponentChildren;
}

export function PageHeader({ title, trail, badges, actions, children }: PageHeaderProps) {
  useLayoutEffect(() => {
    document.title = `${title} · Barbless`;
  });
  return (
    <div class="page-header">
      {trail && (
        <nav class="trail" aria-label="Breadcrumb">
          {trail.map(([label, href]) => (
            <span key={href}>
              <a href={href}>{label}</a>
              <Icon name="right" />
            </span>
          ))}
        </nav>
      )}
      <div class="title-row">
        <h1>{title}</h1>
        {badges}
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </div>
  );
}

export function Card({
  title,
  count,
  aside,
  children,
}: Parent & { title: string; count?: number; aside?: ComponentChildren }) {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <div class="card-header">
        <h2 id={id}>{title}</h2>
        {count ? <span class="count">{number(count)}</span> : null}
        {aside && <div class="actions">{aside}</div>}
      </div>
      {children}
    </section>
  );
}

export function Notice({
  tone,
  title,
  action,
  children,
}: Parent & { tone: Tone | "info"; title: string; action?: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`}>
      <Icon name={tone} />
      <div class="notice-text">
        <strong>{title}</strong>
        {children}
      </div>
      {action}
    </div>
  );
}

export function Empty({ icon = "box", title, children }: Parent & { icon?: IconName; title: string }) {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      {children}
    </div>
  );
}

/** One line in place of a card's content. */
export const None = ({ children }: Parent) => <p class="none">{children}</p>;

/** Labelled values. Those without a value are left out. */
export function Facts({ facts, rows }: { facts: [string, ComponentChildren][]; rows?: boolean }) {
  return (
    <dl class={rows ? "fact-rows" : "facts"}>
      {facts
        .filter(([, value]) => value)
        .map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}
