import type { HostNames } from "@quorate/contracts/host-names";
import type { Status, VmLine, VmPlan } from "@quorate/queries";
import {
  hostNetworkNotes,
  noOtherHostNotes,
  offerNotes,
  proofNeeded,
  replicateNotes,
} from "@quorate/queries/vm-texts";
import { queryOf, useAnswer } from "../api.ts";
import { sentence, timeText } from "../format.ts";
import { Marked, type Tone } from "../mark.tsx";
import { failoverOf } from "./state.ts";

const POLL_INTERVAL_MS = 15_000;

/** Shows where the VM would go, as `quorate plan --if "node 4 down"` does, and what stands in the way. */
export function IfItsHostFails({ line, status, hosts }: { line: VmLine; status: Status; hosts: HostNames }) {
  const { node, wanted } = line;
  const isMember = status.nodes.some((each) => each.id === node && each.isMember);
  const loss = status.losses.find((each) => each.node === node);
  const isAsked = wanted === "running" && isMember && loss?.quorate === true && status.leader !== null;
  const when = `${status.view?.term} ${status.view?.number} ${line.state} ${failoverOf(line).text}`;
  const path = isAsked ? `plan?${queryOf({ if: `node ${node} down` })}` : null;
  const { answer, failure } = useAnswer<VmPlan>(path, when, POLL_INTERVAL_MS);
  const verdict = (): Verdict => {
    if (wanted !== "running") return { tone: "off", text: "It is set to stay off, so it is not restarted." };
    // A host that is cut off sees no other as a member, although the VM may be running well there.
    if (status.leader === null) return { tone: "unknown", text: "No master is known, so there is no plan." };
    if (!isMember)
      return {
        tone: "unknown",
        text: node === null ? "It has no host now." : "Its host is out of the cluster already.",
      };
    if (loss?.quorate === false)
      return { tone: "bad", text: "The cluster loses its quorum, and it stays down." };
    if (status.disarmedUntil !== null)
      return { tone: "warn", text: "Automatic failover is off, so it stays down." };
    if (answer !== null) return verdictOf(line, answer, hosts);
    const why = failure?.message ?? (isAsked ? "Asking the master …" : "This host has no plan for that.");
    return { tone: "unknown", text: why };
  };
  const { tone, text } = verdict();
  const notes = [
    ...line.obstacles,
    ...(answer?.left.some(({ vm }) => vm === line.vm) === true ? [] : [proofNeeded(line) ?? []].flat()),
    ...replicateNotes(line),
    ...hostNetworkNotes(line),
    ...offerNotes(line),
    ...noOtherHostNotes(line),
    ...line.elsewhere.map((note) => `on another host: ${note}`),
  ];
  return (
    <section class="card" aria-label="Failover">
      <h2>If {isMember && node !== null ? hosts.of(node) : "its host"} fails</h2>
      <Marked tone={tone} text={hosts.inText(text)} />
      {notes.map((note) => (
        <p key={note} class="faint">
          {sentence(hosts.inText(note))}
        </p>
      ))}
    </section>
  );
}

interface Verdict {
  tone: Tone;
  text: string;
}

function verdictOf({ vm }: VmLine, { placed, left, orderedWithinMs }: VmPlan, hosts: HostNames): Verdict {
  const place = placed.find((each) => each.vm === vm);
  if (place === undefined) {
    const reason = left.find((each) => each.vm === vm)?.reason.message;
    return reason === undefined
      ? { tone: "unknown", text: "The master's plan does not mention it." }
      : { tone: "warn", text: `It stays down. ${reason}` };
  }
  const { to, relocateAfterMs = 0, after = [] } = place;
  const when =
    after.length === 0
      ? `within ${timeText(orderedWithinMs)}`
      : `as soon as ${after.join(" and ")} ${after.length === 1 ? "is" : "are"} ready again`;
  const wait =
    relocateAfterMs === 0
      ? ""
      : ` For the first ${timeText(relocateAfterMs)} it waits for its host to return.`;
  return { tone: "good", text: `It is restarted on ${hosts.of(to)}. The start is ordered ${when}.${wait}` };
}
