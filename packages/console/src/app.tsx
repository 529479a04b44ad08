import { useEffect } from "preact/hooks";
import { ActDialog } from "./action-dialog.tsx";
import { Board } from "./board.tsx";
import { Changes } from "./changes.tsx";
import { Configuration } from "./configuration.tsx";
import { ageMs, freshness, heardAt, lastStatus } from "./feed.ts";
import { Headline, toneOf } from "./headline.tsx";
import { hostNames } from "./hosts.ts";
import { Links } from "./links.tsx";
import { LoginForm } from "./login.tsx";
import { at, linkTo } from "./route.ts";
import { isLoginNeeded, logout, session } from "./session.ts";
import { Storages } from "./storages.tsx";
import { SEARCH_ID, Timeline } from "./timeline.tsx";
import { WhyDialog } from "./why.tsx";
import { clock, seconds } from "./format.ts";

const PAGES = [
  { page: "", title: "Hosts" },
  { page: "links", title: "Links" },
  { page: "storage", title: "Storage" },
  { page: "configuration", title: "Configuration" },
];

const SIGNS = { good: "", busy: "", off: "", warn: "! ", bad: "✕ ", unknown: "? " };

export function App() {
  const status = lastStatus.value;
  useEffect(() => {
    document.title = status === null ? "Quorate" : `${SIGNS[toneOf(status)]}${status.cluster}`;
  });
  useEffect(() => {
    const search = (event: KeyboardEvent) => {
      const isTyping = event.target instanceof Element && event.target.matches("input, select, textarea");
      if (event.key !== "/" || isTyping || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      document.querySelector<HTMLElement>(`#${SEARCH_ID}`)?.focus();
    };
    addEventListener("keydown", search);
    return () => removeEventListener("keydown", search);
  }, []);
  const isLocked = isLoginNeeded.value && session.value === null;
  return (
    <>
      <header class="bar">
        <img src="/icon.svg" alt="" width="24" height="24" />
        <strong>{status?.cluster ?? "Quorate"}</strong>
        <nav aria-label="Pages">
          {PAGES.map(({ page, title }) => (
            <a key={page} href={linkTo({ page })} aria-current={at("page") === page ? "page" : undefined}>
              {title}
            </a>
          ))}
        </nav>
        <FreshnessIndicator />
        {session.value !== null && (
          <button type="button" onClick={() => void logout()}>
            Log out {session.value.by}
          </button>
        )}
      </header>
      {status === null || isLocked ? (
        <main>
          <h1>{isLocked ? "Who are you?" : "Asking this node …"}</h1>
          {isLocked && <LoginForm />}
        </main>
      ) : (
        <main class={`is-${freshness.value}`}>
          <Headline status={status} />
          {at("page") === "links" && <Links status={status} />}
          {at("page") === "storage" && <Storages />}
          {at("page") === "configuration" && <Configuration status={status} />}
          {at("page") === "" && <Board status={status} />}
          {at("page") === "" && <Changes status={status} />}
          <Timeline status={status} />
        </main>
      )}
      <WhyDialog />
      {status !== null && <ActDialog status={status} />}
    </>
  );
}

/** Shows whether the displayed data is up to date. */
function FreshnessIndicator() {
  const since = heardAt.value === null ? undefined : clock(heardAt.value);
  const node = lastStatus.value === null ? "" : ` from ${hostNames.value.of(lastStatus.value.node.id)}`;
  const text = {
    live: `live${node}`,
    old: `as it was ${seconds(ageMs.value ?? 0)} ago`,
    unknown: since === undefined ? "no answer yet" : `no answer since ${since}`,
  }[freshness.value];
  return <span class={`pulse ${freshness.value}`}>{text}</span>;
}
