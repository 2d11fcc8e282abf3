// The frame of every screen, and which screen a route shows.

import type { ComponentChildren } from "preact";
import { useErrorBoundary, useLayoutEffect, useRef } from "preact/hooks";
import { useConnection } from "./api/connection";
import type { SessionInfo as Session } from "./api/documents";
import { useResource } from "./api/resource";
import { SessionContext } from "./api/session";
import type { Subject } from "./api/subject";
import { Command } from "./components/command";
import { Toast } from "./components/confirm";
import { Icon } from "./components/icon";
import { Empty, Notice, PageHeader } from "./components/layout";
import { Loaded } from "./components/loaded";
import { ThemeButton } from "./components/theme";
import { usePath } from "./router";
import { ApplicationScreen } from "./screens/application/screen";
import { ApplicationsScreen } from "./screens/applications";
import { QueuesScreen } from "./screens/queues/screen";
import { ReviewScreen } from "./screens/review";
import { ReviewsScreen } from "./screens/reviews";
import { RunScreen } from "./screens/run/screen";

const SECTIONS = [
  ["", "Applications"],
  ["reviews", "Reviews"],
  ["queues", "Queues"],
] as const;

interface Route {
  section: string;
  /** Routes with the same key share the screen's state, focus and scroll position. */
  key: string;
  screen: ComponentChildren;
}

function routeOfSubject(subject: Subject, [view = "", run = ""]: string[]): Route {
  const key = `${subject.namespace}/${subject.name}`;
  if (view === "review")
    return { section: "reviews", key: `${key}/review`, screen: <ReviewScreen subject={subject} /> };
  if (view === "runs" && /^\d+$/.test(run)) {
    return { section: "", key: `${key}/${run}`, screen: <RunScreen subject={subject} id={Number(run)} /> };
  }
  return { section: "", key, screen: <ApplicationScreen subject={subject} tab={view} /> };
}

function routeOf([first = "", second, third, ...rest]: string[]): Route {
  if (first === "applications" && second && third) return routeOfSubject({ namespace: second, name: third }, rest);
  if (first === "modules" && second) return routeOfSubject({ namespace: null, name: second }, [third ?? "", ...rest]);
  const route = (screen: ComponentChildren) => ({ section: first, key: first, screen });
  if (first === "") return route(<ApplicationsScreen />);
  if (first === "reviews") return route(<ReviewsScreen />);
  if (first === "queues") return route(<QueuesScreen />);
  return route(
    <>
      <PageHeader title="Page not found" />
      <Empty title="There is no page at this address">
        <a href="#/">Go to the applications</a>
      </Empty>
    </>,
  );
}

function ErrorBoundary({ children }: { children: ComponentChildren }) {
  const [error] = useErrorBoundary((error) => console.error(error));
  if (!error) return <>{children}</>;
  return (
    <Notice tone="bad" title="This page cannot be shown">
      <p>{String(error)}</p>
      <p>Reload the page. If that does not help, check that the operator and the CLI have the same version.</p>
    </Notice>
  );
}

function TokenNeeded() {
  return (
    <>
      <PageHeader title="Open the link from your terminal" />
      <Empty icon="lock" title="This tab has no valid token">
        <p>
          Each start of <code>barbless ui</code> or <code>barbless dev</code> prints a new link that ends in{" "}
          <code>#token=…</code>. Open that link, or start the UI again:
        </p>
        <Command line="barbless ui" />
      </Empty>
    </>
  );
}

export function App() {
  const session = useResource<Session>("/api/ui/session", { once: true });
  const connection = useConnection();
  const { section, key, screen } = routeOf(usePath());
  const main = useRef<HTMLElement>(null);
  const shown = useRef(key);
  useLayoutEffect(() => {
    if (shown.current === key) return;
    shown.current = key;
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [key]);

  return (
    <>
      <header class="top">
        <div class="top-inner">
          <button class="skip-link" onClick={() => main.current?.focus()}>
            Skip to content
          </button>
          <a class="brand" href="#/">
            <img src="/icon.svg" alt="" width={24} height={24} />
            Barbless
          </a>
          <nav aria-label="Main">
            {SECTIONS.map(([path, label]) => (
              <a key={path} href={`#/${path}`} aria-current={path === section ? "page" : undefined}>
                {label}
              </a>
            ))}
          </nav>
          {session.data && (
            <span class="cluster" title={`${session.data.cluster} · barbless ${session.data.version}`}>
              {session.data.dev ? "Development cluster" : session.data.context || session.data.cluster}
            </span>
          )}
          <span class={`connection ${connection === "live" ? "good" : "bad"}`}>
            <Icon name={connection === "live" ? "pulse" : "warn"} />
            {connection === "live" ? "Live" : "Offline"}
          </span>
          <ThemeButton />
        </div>
        {connection === "disconnected" && (
          <p class="banner" role="alert">
            <strong>Disconnected.</strong> The data may be out of date. Retrying; if <code>barbless ui</code> or{" "}
            <code>barbless dev</code> has stopped, start it again and open the new link.
          </p>
        )}
      </header>
      <main ref={main} tabIndex={-1}>
        {connection === "badToken" && <TokenNeeded />}
        {/* Stays mounted, so that polling finds a token that another tab has stored. */}
        <div class="stack" hidden={connection === "badToken"}>
          <Loaded resource={session} what="the session">
            {(data) => (
              <SessionContext.Provider value={data}>
                <ErrorBoundary key={key}>{screen}</ErrorBoundary>
              </SessionContext.Provider>
            )}
          </Loaded>
        </div>
        <Toast />
      </main>
    </>
  );
}
