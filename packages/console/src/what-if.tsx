import type { Loss, VmPlan } from "@quorate/answers";
import { useSignal } from "@preact/signals";
import { queryOf, useAnswer } from "./answer.ts";
import { machines } from "./feed.ts";
import { Mark, type Mood } from "./mark.tsx";
import { plural } from "./words.ts";

/** Of more hosts each is asked about when somebody opens it. */
export const ASKED_AT_ONCE = 12;

export interface Prospect {
  loss: Loss | null;
  /** Votes. */
  needed: number;
  total: number;
  /** There is a master, who can be asked. */
  isLed: boolean;
  isFew: boolean;
}

/** What the master would do if this host died now: `quorate plan --if "node 4 down"`. */
export function WhatIf({ node, loss, needed, total, isLed, isFew }: Prospect & { node: number }) {
  const isOpen = useSignal(false);
  const isAsked = loss?.quorate === true && isLed && machines.value !== null && (isOpen.value || isFew);
  const question = isAsked ? `plan?${queryOf({ if: `node ${node} down` })}` : null;
  const { answer, failure } = useAnswer<VmPlan>(question, machines.value);
  if (loss === null || !isLed) return null;
  const { quorate, votesLeft, nextMaster } = loss;
  const mood: Mood =
    !quorate || nextMaster === null ? "bad" : (answer?.left.length ?? 0) > 0 ? "warn" : "good";
  const leads =
    nextMaster === null ? "no other node could become master" : `node ${nextMaster} becomes master`;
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
          <Mark mood={mood} label="" /> {quorate ? inShort(answer) : "everything stops"}
        </span>
      </summary>
      <p>
        {quorate
          ? `Quorum holds with ${votesLeft} of ${total} votes; ${leads}.`
          : `Quorum is lost: ${votesLeft} of ${total} votes are left, ${needed} are needed.`}
      </p>
      {failure !== null && <p>{failure.message}</p>}
      {answer !== null && <Moves plan={answer} />}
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
  return (
    <>
      {placed.length > 0 && (
        <p>Within {(orderedWithinMs / 1000).toFixed(1)} s of the failure these VMs are started:</p>
      )}
      <ul>
        {placed.map(({ vm, to }) => (
          <li key={vm}>
            <b>{vm}</b> → node {to}
            {elsewhere
              .filter((each) => each.vm === vm)
              .flatMap(({ notes }) => notes)
              .map((note) => `; ${note}`)}
          </li>
        ))}
        {left.map(({ vm, reason }) => (
          <li key={vm}>
            <b>{vm}</b> stays down: {reason.message}
          </li>
        ))}
        {unreachable.map(({ node, storage }) => (
          <li key={`${node} ${storage}`}>
            Storage {storage} does not answer node {node}, so VMs that need it are not started there.
          </li>
        ))}
      </ul>
    </>
  );
}
