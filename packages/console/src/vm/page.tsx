import { mayOperateVms } from "@quorate/contracts/console-roles";
import type { HostNames } from "@quorate/contracts/host-names";
import type { Status, VmDetails, VmLine } from "@quorate/queries";
import { useAnswer, queryOf } from "../api.ts";
import { choicesForVm } from "../choices.ts";
import { Fact, Facts } from "../facts.tsx";
import { freshness, machines } from "../feed.ts";
import { memoryText, plural, sentence } from "../format.ts";
import { failureLine, hostNames } from "../hosts.ts";
import { Marked } from "../mark.tsx";
import { linkTo, pageLink } from "../route.ts";
import { isOffered, session } from "../session.ts";
import { WithCode } from "../with-code.tsx";
import { Disks, Nics } from "./devices.tsx";
import { IfItsHostFails } from "./failover.tsx";
import { History } from "./history.tsx";
import { Rules } from "./rules.tsx";
import { healthOf, notesOf, stateOf, toneOfVm } from "./state.ts";
import { NoVms } from "./table.tsx";

/** A new definition does not show in the VM's line, so the details are fetched again from time to time. */
const POLL_INTERVAL_MS = 15_000;

/** Shows all that is known about one VM, and its actions. */
export function VmPage({ vm, status }: { vm: string; status: Status }) {
  const line = machines.value?.machines.find((each) => each.vm === vm);
  const isKnown = freshness.value !== "unknown";
  const hosts = hostNames.value.keeping([vm]);
  return (
    <>
      <section class="card" aria-label="VM">
        <header class="title">
          <h1 tabIndex={-1}>{vm}</h1>
          {line !== undefined && isKnown && <Actions line={line} status={status} hosts={hosts} />}
        </header>
        {!isKnown && <Marked tone="unknown" text="Its state is unknown." />}
        {isKnown && line !== undefined && <Now line={line} status={status} hosts={hosts} />}
        {isKnown && machines.value === null && <NoVms />}
        {isKnown && machines.value !== null && line === undefined && (
          <p>
            Quorate manages no VM of this name. <a href={pageLink("vms")}>All VMs</a>
          </p>
        )}
      </section>
      <div class="columns">
        {isKnown && line !== undefined && <Details line={line} status={status} hosts={hosts} />}
        <History vm={vm} hosts={hosts} />
      </div>
    </>
  );
}

interface VmProps {
  line: VmLine;
  status: Status;
  hosts: HostNames;
}

function Actions({ line, status, hosts }: VmProps) {
  return (
    <div class="choices" role="group" aria-label="Actions">
      {(session.value === null || mayOperateVms(session.value.role)) && (
        <a class="button" href={pageLink("screen", { vm: line.vm })}>
          Show its screen
        </a>
      )}
      {choicesForVm(line, status, hosts)
        .filter(({ action }) => isOffered(action["action"] ?? ""))
        .map(({ title }) => (
          <a key={title} class="button" href={linkTo({ do: `vm:${line.vm}`, choice: title })}>
            {title}
          </a>
        ))}
    </div>
  );
}

function Now({ line, status, hosts }: VmProps) {
  const { vm, node, restarts, resets } = line;
  const health = healthOf(line);
  const problems = [...status.degraded, ...(status.warnings ?? [])].filter(
    ({ facts }) => facts?.["vm"] === vm,
  );
  const remedies = problems.flatMap(({ facts }) => facts?.["remedy"] ?? []);
  // Some problems, such as a host that its rules exclude, do not show in the VM's line.
  const ownNotes = notesOf(line);
  const notes = ownNotes.length > 0 ? ownNotes : problems.map(({ message }) => message);
  const tone = toneOfVm(line);
  return (
    <>
      <Facts layout="row">
        <Fact name="State">
          <Marked tone={tone} text={stateOf(line, hosts)} />
        </Fact>
        <Fact name="Host">
          {node === null ? "none" : <a href={pageLink("vms", { host: String(node) })}>{hosts.of(node)}</a>}
        </Fact>
        <Fact name="Health">
          {health === null ? (
            <span class="faint">{line.rules?.probe === undefined ? "no probe" : "not checked now"}</span>
          ) : (
            <Marked {...health} />
          )}
        </Fact>
        <Fact name="Size">
          {memoryText(line.memoryMib)}, {plural(line.vcpus, "vCPU")}
        </Fact>
        {line.state !== line.wanted && <Fact name="Should be">{line.wanted}</Fact>}
        {restarts !== undefined && <Fact name="Restarts in the last hour">{restarts}</Fact>}
        {resets !== undefined && <Fact name="Resets in the last hour">{resets}</Fact>}
      </Facts>
      {notes.length > 0 && (
        <div class={`notice ${tone === "good" && problems.length > 0 ? "warn" : tone}`}>
          {notes.map((note) => (
            <p key={note}>{sentence(hosts.inText(note))}</p>
          ))}
          {[...new Set(remedies)].map((remedy) => (
            <p key={remedy} class="faint">
              What to do: <WithCode text={hosts.inText(String(remedy))} />
            </p>
          ))}
        </div>
      )}
    </>
  );
}

function Details({ line, status, hosts }: VmProps) {
  const when = `${line.state} ${line.node} ${status.configuration.digest}`;
  const { answer, failure } = useAnswer<VmDetails>(
    `vm?${queryOf({ name: line.vm })}`,
    when,
    POLL_INTERVAL_MS,
  );
  const problem = failure === null ? answer?.devicesProblem : failureLine(failure, hosts);
  return (
    <div class="stack">
      <IfItsHostFails line={line} status={status} hosts={hosts} />
      {problem !== undefined && <p class="card">Its disks and NICs are not known: {hosts.inText(problem)}</p>}
      {answer?.devices != null && <Disks line={line} devices={answer.devices} hosts={hosts} />}
      {answer?.devices != null && <Nics line={line} devices={answer.devices} />}
      <Rules line={line} details={answer} hosts={hosts} />
    </div>
  );
}
