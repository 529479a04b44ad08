import type { Loss, VmPlan } from "@quorate/queries";
import { useSignal } from "@preact/signals";
import { queryOf, useAnswer } from "./api.ts";
import { machines } from "./feed.ts";
import { hostNames } from "./hosts.ts";
import { Mark, type Tone } from "./mark.tsx";
import { vmLink } from "./route.ts";
import { plural } from "./format.ts";

/** In a cluster with more hosts, a host's plan is only fetched when the user expands it. */
export const EAGER_PLAN_MAX_HOSTS = 12;

export interface WhatIfProps {
  loss: Loss | null;
  /** The number of votes that a quorum needs. */
  needed: number;
  total: number;
  /** Whether there is a master that can compute a plan. */
  hasMaster: boolean;
  isSmallCluster: boolean;
  /** How the host would be fenced; empty if Quorate manages no VMs. */
  fencedBy: string;
}

/** Shows what the master would do if this host failed now, as `quorate plan --if "node 4 down"` does. */
export function WhatIf({
  node,
  loss,
  needed,
  total,
  hasMaster,
  isSmallCluster,
  fencedBy,
}: WhatIfProps & { node: number }) {
  const isOpen = useSignal(false);
  const isAsked =
    loss?.quorate === true && hasMaster && machines.value !== null && (isOpen.value || isSmallCluster);
  const path = isAsked ? `plan?${queryOf({ if: `node ${node} down` })}` : null;
  const { answer, failure } = useAnswer<VmPlan>(path, machines.value);
  if (loss === null || !hasMaster) return null;
  const hosts = hostNames.value;
  const { quorate, votesLeft, nextMaster } = loss;
  const tone: Tone =
    !quorate || nextMaster === null ? "bad" : (answer?.left.length ?? 0) > 0 ? "warn" : "good";
  const leads =
    nextMaster === null ? "no other node could become master" : `${hosts.of(nextMaster)} becomes master`;
  return (
    <details
      class="what-if"
      onToggle={(event) => {
        isOpen.value = event.currentTarget.open;
      }}
    >
      <summary>
        <b>If this host fails now</b>
        <span>
          <Mark tone={tone} label="" /> {quorate ? inShort(answer) : "everything stops"}
        </span>
      </summary>
      <p>
        {quorate
          ? `Quorum holds with ${votesLeft} of ${total} votes; ${leads}.`
          : `Quorum is lost: ${votesLeft} of ${total} votes are left, ${needed} are needed.`}
      </p>
      {quorate && fencedBy !== "" && <p>It would be fenced by {fencedBy}.</p>}
      {failure !== null && <p>{hosts.inText(failure.message)}</p>}
      {answer !== null && isOpen.value && <Moves plan={answer} />}
      <code>quorate plan --if "node {node} down"</code>
    </details>
  );
}

function inShort(plan: VmPlan | null): string {
  if (plan === null) return "quorum holds";
  const { placed, left } = plan;
  if (placed.length + left.length === 0) return "no VM has to move";
  const moves =
    placed.length === 0
      ? []
      : [`${plural(placed.length, "VM")} start${placed.length === 1 ? "s" : ""} elsewhere`];
  const stays = left.length === 0 ? [] : [`${left.length} stay${left.length === 1 ? "s" : ""} down`];
  return [...moves, ...stays].join(", ");
}

function Moves({ plan: { placed, left, elsewhere, unreachable, orderedWithinMs } }: { plan: VmPlan }) {
  const hosts = hostNames.value;
  return (
    <>
      {placed.length > 0 && (
        <p>Within {(orderedWithinMs / 1000).toFixed(1)} s of the failure these VMs are started:</p>
      )}
      <ul>
        {placed.map(({ vm, to }) => (
          <li key={vm}>
            <a href={vmLink(vm)}>{vm}</a> → {hosts.of(to)}
            {elsewhere
              .filter((each) => each.vm === vm)
              .flatMap(({ notes }) => notes)
              .map((note) => `; ${hosts.inText(note)}`)}
          </li>
        ))}
        {left.map(({ vm, reason }) => (
          <li key={vm}>
            <a href={vmLink(vm)}>{vm}</a> stays down: {hosts.inText(reason.message)}
          </li>
        ))}
        {unreachable.map(({ node, storage }) => (
          <li key={`${node} ${storage}`}>
            Storage {storage} does not answer {hosts.of(node)}, so VMs that need it are not started there.
          </li>
        ))}
      </ul>
    </>
  );
}
