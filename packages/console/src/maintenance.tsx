import type { Status } from "@quorate/queries";
import { Fact, Facts } from "./facts.tsx";
import { freshness } from "./feed.ts";
import { hostNames } from "./hosts.ts";
import { Marked } from "./mark.tsx";
import { OperatorLink } from "./operator-link.tsx";
import { linkTo } from "./route.ts";

const TITLES = { reboot: "Rolling reboot", shutdown: "Shutdown" } as const;
const TONES = { running: "busy", done: "good", stopped: "bad", cancelled: "off" } as const;

/** Shows the progress of a rolling reboot or a shutdown, and how the last rolling reboot has ended. */
export function Maintenance({ status: { maintenance } }: { status: Status }) {
  if (maintenance === undefined) return null;
  const { kind, state, text, hosts } = maintenance;
  // The host that serves this page is rebooted too.
  const isKnown = freshness.value !== "unknown";
  return (
    <section class="card" aria-label={TITLES[kind]}>
      <header class="title">
        <h2>{TITLES[kind]}</h2>
        {isKnown && kind === "reboot" && state === "running" && (
          <OperatorLink class="button" href={linkTo({ do: "cancel-reboot" })}>
            Cancel it
          </OperatorLink>
        )}
      </header>
      <p aria-live="polite">
        <Marked tone={isKnown ? TONES[state] : "unknown"} text={isKnown ? text : `Last known: ${text}`} />
      </p>
      {isKnown && state !== "done" && hosts.length > 0 && (
        <Facts layout="row">
          {hosts.map((host) => (
            <Fact key={host.node} name={hostNames.value.of(host.node)}>
              {host.text}
            </Fact>
          ))}
        </Facts>
      )}
    </section>
  );
}
