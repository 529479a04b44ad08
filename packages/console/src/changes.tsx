import type { HostNames } from "@quorate/contracts/host-names";
import type { Drill, HandOver, Status } from "@quorate/queries";
import { useAnswer } from "./api.ts";
import { type Failover, failoversOf, type Step } from "./failovers.ts";
import { decisions } from "./feed.ts";
import { hostNames } from "./hosts.ts";
import { Mark } from "./mark.tsx";
import { memo } from "./memo.ts";
import { moment } from "./format.ts";

const SHOWN = 3;
const DRILLS_SHOWN = 3;
const NONE: readonly Drill[] = [];

/** Shows how long each step of the latest changes of master took, and the results of drills. */
export function Changes({ status }: { status: Status }) {
  const drills = useAnswer<Drill[]>("drills", status.leader).answer ?? NONE;
  return <Bars rows={decisions.value} drills={drills} hosts={hostNames.value} />;
}

interface BarsProps {
  rows: typeof decisions.value;
  drills: readonly Drill[];
  hosts: HostNames;
}

const Bars = memo(({ rows, drills, hosts }: BarsProps) => {
  const failovers = failoversOf(rows).slice(0, SHOWN);
  const handOvers = drills
    .flatMap((drill) => drill.handOvers.map((handOver) => ({ ...handOver, at: drill.at })))
    .slice(-DRILLS_SHOWN)
    .toReversed();
  if (failovers.length + handOvers.length === 0) return null;
  return (
    <section class="card changes" aria-label="Changes of the master">
      {failovers.length > 0 && (
        <div>
          <h2>How long the last failovers took</h2>
          {failovers.map((failover) => (
            <article key={failover.id}>
              <h3>{titleOf(failover, hosts)}</h3>
              <Steps steps={failover.steps} isChain={true} />
            </article>
          ))}
        </div>
      )}
      {handOvers.length > 0 && (
        <div>
          <h2>The last tests (quorate drill), measured as a client</h2>
          {handOvers.map((handOver) => (
            <article key={`${handOver.at} ${handOver.from} ${handOver.to}`}>
              <h3>
                {!handOver.isBack && <Mark tone="bad" label="Not served in time:" />}{" "}
                {hosts.inText(
                  `Node ${handOver.from} ${handOver.isLoss === true ? "cut off," : "to"} node ${handOver.to}`,
                )}
                <span class="faint"> {moment(Date.parse(handOver.at))}</span>
              </h3>
              <Steps steps={stepsOf(handOver)} isChain={false} />
            </article>
          ))}
        </div>
      )}
    </section>
  );
});

function titleOf({ from, to, isLoss, atMs }: Failover, hosts: HostNames) {
  const what = isLoss
    ? `Node ${from ?? "?"} fell silent, node ${to} took over`
    : `Node ${from ?? "?"} handed over to node ${to}`;
  return (
    <>
      {hosts.inText(what)}
      <span class="faint"> {moment(atMs)}</span>
    </>
  );
}

/** The cluster addresses were down at the same time, so the longest outage counts. */
function stepsOf({ tookMs, away }: HandOver): Step[] {
  const longest = (name: string, all: readonly (number | null)[]) => {
    const known = all.filter((ms) => ms !== null);
    return known.length === 0 ? [] : [{ name, atMs: Math.max(...known) }];
  };
  return [
    { name: "new master after", atMs: tookMs },
    ...longest(
      "address did not answer for",
      away.map(({ addressMs }) => addressMs),
    ),
    ...longest(
      "service did not answer for",
      away.map(({ serviceMs }) => serviceMs),
    ),
  ].toSorted((left, right) => left.atMs - right.atMs);
}

/** Draws one bar per step on a common scale. In a chain, each bar begins where the previous one ends. */
function Steps({ steps, isChain }: { steps: readonly Step[]; isChain: boolean }) {
  const wholeMs = Math.max(1, ...steps.map(({ atMs }) => atMs));
  return (
    <ol class="steps">
      {steps.map(({ name, atMs }, index) => {
        const fromMs = isChain ? (steps[index - 1]?.atMs ?? 0) : 0;
        const percent = (ms: number) => `${((100 * ms) / wholeMs).toFixed(1)}%`;
        return (
          <li key={name}>
            <span>{name}</span>
            <i aria-hidden="true">
              <b style={{ marginLeft: percent(fromMs), width: percent(atMs - fromMs) }} />
            </i>
            <span class="time">
              {atMs < 1000 ? `${Math.round(atMs)} ms` : `${(atMs / 1000).toFixed(2)} s`}
            </span>
          </li>
        );
      })}
    </ol>
  );
}
