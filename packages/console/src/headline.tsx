import type { Status, Tolerance as Answer } from "@quorate/queries";
import { useAnswer } from "./api.ts";
import { freshness, heardAt } from "./feed.ts";
import { hostNames } from "./hosts.ts";
import { Mark, type Tone } from "./mark.tsx";
import { linkTo } from "./route.ts";
import { EAGER_PLAN_MAX_HOSTS } from "./what-if.tsx";
import { LAST } from "./why.tsx";
import { clock } from "./format.ts";

const POLL_INTERVAL_MS = 60_000;

export function toneOf(status: Status): Tone {
  if (freshness.value === "unknown") return "unknown";
  if (status.quorate !== "yes" || status.leader === null) return "bad";
  return status.degraded.length > 0 ? "warn" : "good";
}

/** Shows the one-sentence summary, and how many failures the quorum tolerates. */
export function Headline({ status }: { status: Status }) {
  const isKnown = freshness.value !== "unknown";
  const tone = toneOf(status);
  const since = heardAt.value === null ? undefined : clock(heardAt.value);
  return (
    <section class={`headline ${tone}`} aria-label="Summary">
      <Mark tone={tone} />
      <div>
        <h1 aria-live="polite">
          {isKnown
            ? status.summary
            : `${status.cluster}: the present state is unknown. This node has not answered since ${since}.`}
        </h1>
        {isKnown && <Votes status={status} />}
        {isKnown && <Tolerance status={status} />}
        {isKnown && status.degraded.length > 0 && (
          <ul class="degraded">
            {status.degraded.map(({ code, message }) => (
              <li key={`${code} ${message}`}>{message}</li>
            ))}
          </ul>
        )}
        {isKnown && (
          <p class="links">
            <a class="button" href={linkTo({ why: LAST, row: "" })}>
              Why?
            </a>
            <a class="button" href={linkTo({ do: "cluster" })}>
              {status.disarmedUntil === null ? (
                "Automatic failover: on"
              ) : (
                <Disarmed until={status.disarmedUntil} />
              )}
            </a>
            {status.machines !== null && (
              <a class="button" href={linkTo({ do: "define" })}>
                Add a VM
              </a>
            )}
          </p>
        )}
      </div>
    </section>
  );
}

function Votes({ status }: { status: Status }) {
  const { votes, endurance, nodes, witness } = status;
  if (votes === null) return <p>This node does not report the votes.</p>;
  return (
    <p class="votes">
      <span class="pips" aria-hidden="true">
        {nodes.flatMap(({ id, votes: count, isMember }) =>
          Array.from({ length: count }, (_, index) => (
            <i key={`${id} ${index}`} class={isMember ? "there" : ""}>
              {hostNames.value.short(id)}
            </i>
          )),
        )}
        {witness !== null && <i class={witness.votes ? "there" : ""}>witness</i>}
      </span>
      <span>
        <b>
          {votes.present} of {votes.total} votes, {votes.quorum} needed
        </b>
        {endurance === null ? "" : `: ${endurance}`}
      </span>
    </p>
  );
}

/** Shows how many hosts may fail before a VM stays down, as `quorate plan` does. */
function Tolerance({ status: { machines, quorate, leader, nodes } }: { status: Status }) {
  const members = nodes.filter(({ isMember }) => isMember).map(({ id }) => id);
  const isAsked =
    machines !== null && quorate === "yes" && leader !== null && nodes.length <= EAGER_PLAN_MAX_HOSTS;
  const when = `${leader} ${members.join(" ")}`;
  const { answer } = useAnswer<Answer>(isAsked ? "tolerance" : null, when, POLL_INTERVAL_MS);
  // `Votes` already says that the quorum tolerates no failure.
  const isShownAbove = answer?.hosts === 0 && answer.end === "votes";
  return answer === null || isShownAbove ? null : <p>{hostNames.value.inText(answer.sentence)}</p>;
}

/** A countdown that appears on every page while automatic failover is off. */
function Disarmed({ until }: { until: string }) {
  const leftMs = Math.max(0, Date.parse(until) - (heardAt.value?.getTime() ?? 0));
  const pad = (value: number) => String(Math.floor(value)).padStart(2, "0");
  const left = `${pad(leftMs / 3_600_000)}:${pad((leftMs / 60_000) % 60)}:${pad((leftMs / 1000) % 60)}`;
  return <b>Automatic failover: OFF for {left}</b>;
}
