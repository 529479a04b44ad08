import type { HostVersion, VmLine, NodeLine, Status } from "@quorate/answers";
import { useAnswer } from "./answer.ts";
import { freshness, linesByHost, machines } from "./feed.ts";
import { Mark, type Mood } from "./mark.tsx";
import { memo } from "./memo.ts";
import { linkTo, whyBase, whyLink } from "./route.ts";
import { ASKED_AT_ONCE, type Prospect, WhatIf } from "./what-if.tsx";
import { fenceText, gib, moment, moodOfMachine, moodOfNode, plural } from "./words.ts";

/** Of a long list of reasons. */
const SHOWN = 10;
const LOOK_EVERY_MS = 60_000;

/** Hosts as columns, with what runs there; beside them what runs nowhere, and what is not covered. */
export function Board({ status }: { status: Status }) {
  const base = whyBase();
  const isKnown = freshness.value !== "unknown";
  // Who should run is among those that wait.
  const homeless = (linesByHost.value.get(null) ?? []).filter(({ wanted }) => wanted !== "running");
  const there = status.nodes.filter(({ isMember }) => isMember).map(({ id }) => id);
  const versions = useAnswer<HostVersion[]>("versions", there.join(" "), LOOK_EVERY_MS).answer;
  return (
    <section class="hosts" aria-label="Hosts and VMs">
      <Waiting status={status} />
      <div class="board">
        {status.nodes.map((node) => (
          <Host
            key={node.id}
            node={node}
            isKnown={isKnown}
            trouble={status.peers.find(({ id }) => id === node.id)?.reason ?? null}
            fence={status.fences.find((each) => each.node === node.id)?.verdict ?? null}
            version={versions?.find((each) => each.node === node.id)?.version ?? null}
            fencedBy={fencedBy(status, node)}
            loss={status.losses.find((each) => each.node === node.id) ?? null}
            needed={status.votes?.quorum ?? 0}
            total={status.votes?.total ?? 0}
            isLed={status.quorate === "yes" && status.leader !== null}
            isFew={status.nodes.length <= ASKED_AT_ONCE}
            lines={linesByHost.value.get(node.id) ?? NONE}
            base={base}
          />
        ))}
        {homeless.length > 0 && (
          <article class="host">
            <h2>
              <Mark mood="off" label="" /> On no host
            </h2>
            <Machines lines={homeless} here={null} isKnown={isKnown} base={base} />
          </article>
        )}
      </div>
      <NotCovered status={status} />
    </section>
  );
}

const NONE: readonly VmLine[] = [];

/** Those whom a lease is not enough for are listed below the hosts. */
function fencedBy({ machines }: Status, { id }: NodeLine): string {
  if (machines === null) return "";
  return machines.powerDevices.includes(id) ? "its lease, and a power device" : "its lease";
}

interface HostGiven extends Prospect {
  node: NodeLine;
  isKnown: boolean;
  /** Why it is not joined. */
  trouble: string | null;
  fence: "yes" | "pending" | null;
  /** Of Quorate. */
  version: string | null;
  /** What would keep it from doing harm. */
  fencedBy: string;
  lines: readonly VmLine[];
  base: string;
}

const Host = memo(
  ({ node, isKnown, trouble, fence, version, fencedBy, lines, base, ...prospect }: HostGiven) => {
    const role = node.letter === "M" ? "master" : node.prio === 0 ? "only votes" : "";
    const state = isKnown ? node.state : "unknown";
    return (
      <article class={`host ${isKnown ? moodOfNode(node) : "unknown"}`}>
        <h2>
          <Mark mood={isKnown ? moodOfNode(node) : "unknown"} label={state} />
          <span>{node.name ?? `Node ${node.id}`}</span>
          {isKnown && role !== "" && <em>{role}</em>}
        </h2>
        <p class="faint">
          {node.name === null ? "" : `node ${node.id}, `}
          {node.address}, {state}
          {node.isLocal ? ", this one" : ""}
          {isKnown && node.isMember && version !== null ? `, Quorate ${version}` : ""}
        </p>
        {isKnown && node.drainedUntil !== null && (
          <p>In maintenance until {moment(Date.parse(node.drainedUntil))}: it gets no VMs.</p>
        )}
        {isKnown && node.state !== "joined" && trouble !== null && <p>{trouble}</p>}
        {isKnown && fence !== null && <p>{fenceText(fence, lines)}</p>}
        {node.isMember && <Room node={node} lines={lines} />}
        <Machines lines={lines} here={node.id} isKnown={isKnown} base={base} />
        {isKnown && node.isMember && <WhatIf node={node.id} {...prospect} />}
        {isKnown && node.isMember && fencedBy !== "" && <p class="faint">Fenced by {fencedBy}</p>}
        <p class="links">
          <a href={whyLink(base, `node:${node.id}`)}>What happened here?</a>
          <a
            class="button"
            href={linkTo({ do: `node:${node.id}` })}
            aria-label={`Actions for node ${node.id}`}
          >
            Actions
          </a>
        </p>
      </article>
    );
  },
);

/** What the machines were given, of what the host has. */
function Room({ node, lines }: { node: NodeLine; lines: readonly VmLine[] }) {
  const host = machines.value?.hosts.find((each) => each.node === node.id);
  if (host === undefined || host.memoryMib === 0) return null;
  const here = lines.filter((line) => line.node === node.id && line.state !== "stopped");
  const memoryMib = here.reduce((sum, line) => sum + line.memoryMib, 0);
  const vcpus = here.reduce((sum, line) => sum + line.vcpus, 0);
  const percent = Math.min(100, Math.round((100 * memoryMib) / host.memoryMib));
  return (
    <div class="room">
      <div class="gauge" aria-hidden="true">
        <i style={{ width: `${percent}%` }} />
      </div>
      <span>
        {gib(memoryMib)} of {gib(host.memoryMib)} GiB
      </span>
      <span>
        {vcpus} of {plural(host.vcpus, "CPU")}
      </span>
    </div>
  );
}

interface Given {
  here: number | null;
  /** The page is up to date. */
  isKnown: boolean;
  base: string;
}

const Machines = memo(({ lines, ...given }: Given & { lines: readonly VmLine[] }) =>
  lines.length === 0 ? null : (
    <ul class="machines">
      {lines.map((line) => (
        <Machine key={line.vm} line={line} {...given} />
      ))}
    </ul>
  ),
);

const Machine = memo(({ line, here, isKnown, base }: Given & { line: VmLine }) => (
  <li>
    <a class="machine" href={whyLink(base, `vm:${line.vm}`)}>
      <Mark mood={isKnown ? moodOfMachine(line) : "unknown"} label={isKnown ? line.state : "unknown"} />
      <span class="name">{line.vm}</span>
      <span class="faint">{isKnown ? noteOf(line, here) : "unknown"}</span>
    </a>
  </li>
));

function noteOf(line: VmLine, here: number | null): string {
  if (line.movingTo !== null && line.state !== "unknown")
    return line.movingTo === here ? `comes from node ${line.node ?? "?"}` : `moves to node ${line.movingTo}`;
  if (line.state !== "running") return line.state;
  return `${gib(line.memoryMib)} GiB`;
}

/** Should run and don't. */
function Waiting({ status }: { status: Status }) {
  if (status.machines === null || freshness.value === "unknown") return null;
  const { waiting, masterKnown } = status.machines;
  return (
    <>
      {!masterKnown && (
        <p class="card">No master is known, so the VMs are shown as the nodes last reported them.</p>
      )}
      <Reasons title="VMs that wait" mood="bad" lines={waiting} />
    </>
  );
}

/** Nobody starts them elsewhere when their host dies, or not by the lease alone. */
function NotCovered({ status }: { status: Status }) {
  if (status.machines === null || freshness.value === "unknown") return null;
  return (
    <Reasons title="If their host fails" mood="warn" lines={status.machines.notRelocatable.map(fateOf)} />
  );
}

function fateOf({ vm, why }: { vm: string; why: string }): { vm: string; why: string } {
  return { vm, why: why.slice(0, 1).toUpperCase() + why.slice(1) };
}

function Reasons({
  title,
  mood,
  lines,
}: {
  title: string;
  mood: Mood;
  lines: readonly { vm: string; why: string }[];
}) {
  if (lines.length === 0) return null;
  return (
    <section class="card reasons">
      <h2>
        <Mark mood={mood} label="" /> {title} <span class="count">{lines.length}</span>
      </h2>
      <ReasonList lines={lines.slice(0, SHOWN)} />
      {lines.length > SHOWN && (
        <details>
          <summary>{lines.length - SHOWN} more</summary>
          <ReasonList lines={lines.slice(SHOWN)} />
        </details>
      )}
    </section>
  );
}

function ReasonList({ lines }: { lines: readonly { vm: string; why: string }[] }) {
  return (
    <dl>
      {lines.map(({ vm, why }) => (
        <div key={vm}>
          <dt>{vm}</dt>
          <dd>{why}</dd>
        </div>
      ))}
    </dl>
  );
}
