import { ASK_LIMIT_MS, lookAround, type MachineLine, machineLines, type Places } from "@quorate/answers";
import { type NodeId, QuorateError } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { issuer } from "../issuer.ts";
import type { Shown } from "../output.ts";
import { lineOf, withMachines } from "./machines.ts";

/** A host gives the order up after 10 s. */
const LIMIT_MS = 15_000;
const LOOK_AGAIN_MS = 250;

/** `quorate vm protect` and `unprotect`. Returns when the kernel of each VM's host has it so. */
export async function protectMachines(
  places: Places,
  names: readonly string[],
  { all = false, isWanted }: { all?: boolean; isWanted: boolean },
): Promise<Shown> {
  const command = `quorate vm ${isWanted ? "protect" : "unprotect"}`;
  if (all === names.length > 0)
    throw new QuorateError("USAGE", "Name VMs, or say --all.", `For example: ${command} web1`);
  return withMachines(places, async (bus, { nodeId }) => {
    const { own, master } = await lookAround(bus, nodeId);
    const lines = machineLines(own, master);
    const chosen = all
      ? lines.filter(({ unprotected, state }) => (isWanted ? unprotected : state !== "stopped"))
      : [...new Set(names.map((name) => lineOf(lines, name)))];
    if (!isWanted && chosen.some(({ unprotected }) => !unprotected)) await requireAllHosts(bus, nodeId);
    const by = issuer();
    const answers = await Promise.allSettled(
      chosen.map(({ vm, keeper }) =>
        bus.request(
          "failover-actuator",
          "machine-protection",
          keeper,
          { vm, protected: isWanted, by },
          ASK_LIMIT_MS,
        ),
      ),
    );
    const taken = chosen.filter((_, index) => answers[index]?.status === "fulfilled");
    const left = await awaitAll(bus, nodeId, taken, isWanted);
    const done = taken.filter((line) => !left.includes(line));
    const text = done
      .map(({ vm, keeper }) => `${vm} on node ${keeper} ${isWanted ? PROTECTED : UNPROTECTED}\n`)
      .join("");
    const refusals = answers.flatMap((answer) =>
      answer.status === "rejected" ? [answer.reason as unknown] : [],
    );
    if (left.length > 0) refusals.push(notInTime(left, isWanted));
    if (refusals.length > 0) throw together(refusals, text);
    const machines = done.map(({ vm, keeper }) => ({ vm, node: keeper, protected: isWanted }));
    return { json: { machines }, text: text || `No VM ${isWanted ? "is unprotected" : "runs"}.\n` };
  });
}

const PROTECTED = "is protected.";
const UNPROTECTED =
  "is unprotected: it runs on without Quorate, and is not started elsewhere if its host fails.";

/** Each has to store it, so who is away would only be waited for in vain. */
async function requireAllHosts(bus: Bus, nodeId: NodeId): Promise<void> {
  const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, ASK_LIMIT_MS);
  const away = quorum.fences.map(({ node }) => node).filter((node) => node !== quorum.witness);
  if (quorum.leader !== null && away.length === 0) return;
  const what = away.length === 0 ? "there is no master" : `node ${away.join(", node ")} is away`;
  throw new QuorateError(
    "MACHINE_BUSY",
    `Every host has to store that a VM is unprotected, and ${what}.`,
    "Bring all hosts back, or remove those that are gone: quorate node remove NODE",
  );
}

/** Those that did not come to it in time. */
async function awaitAll(bus: Bus, nodeId: NodeId, lines: readonly MachineLine[], isWanted: boolean) {
  const endMs = performance.now() + LIMIT_MS;
  for (;;) {
    const { own, master } = await lookAround(bus, nodeId);
    const { reports } = master ?? own;
    const copies = reports.flatMap((report) => report.copies);
    const records = reports.flatMap((report) => report.records);
    const open = new Set(copies.filter(({ unprotected }) => unprotected === true).map(({ vm }) => vm));
    const marked = new Set(
      records.filter(({ unprotected }) => unprotected !== undefined).map(({ vm }) => vm),
    );
    const left = lines.filter(({ vm }) => (isWanted ? marked.has(vm) : !open.has(vm)));
    if (left.length === 0 || performance.now() >= endMs) return left;
    await new Promise((resolve) => setTimeout(resolve, LOOK_AGAIN_MS));
  }
}

function notInTime(left: readonly MachineLine[], isWanted: boolean): QuorateError {
  const names = left.map(({ vm }) => vm).join(", ");
  return isWanted
    ? new QuorateError(
        "REQUEST_TIMEOUT",
        `Not protected yet: ${names}.`,
        "See: quorate status, on each one's host",
      )
    : new QuorateError(
        "REQUEST_TIMEOUT",
        `Still protected, because not every host has stored the change: ${names}.`,
        "Every host needs this version of Quorate and a disk that takes writes. See: quorate check",
      );
}

/** One error that names all that failed, and what was done all the same. */
function together(errors: readonly unknown[], done: string): unknown {
  const ours = errors.filter((error) => error instanceof QuorateError);
  const [first] = ours;
  if (first === undefined || ours.length < errors.length)
    return errors.find((error) => !(error instanceof QuorateError));
  const messages = [...new Set(ours.map(({ message }) => message))];
  return new QuorateError(first.code, [...messages, done.trimEnd()].join("\n").trimEnd(), first.hint);
}
