/** The hosts that ssh does not reach. Their nodes answer for themselves over the bus, as far as they can. */
import { quotedForShell } from "@quorate/contracts";
import type { NodeAnswer } from "../inspect/facts.ts";
import type { Member } from "../members.ts";
import { type AddFinding, findGaps } from "./host.ts";

/** Returns what this node has told an inspected host, or undefined if none of them could ask it. */
export function answerOf({ node }: Member, members: readonly Member[]): NodeAnswer | undefined {
  const all = members
    .flatMap(({ facts }) => facts?.status?.others ?? [])
    .filter((each) => each.node === node.id);
  return all.find(({ answers }) => answers) ?? all[0];
}

export function findUninspected(members: readonly Member[], fault: AddFinding, note: AddFinding): void {
  const bySsh = `For the rest, run quorate check on a computer whose ssh reaches all hosts, or let ssh ask for passwords: quorate check ${members.map(({ host }) => quotedForShell(host)).join(" ")}`;
  for (const member of members) {
    const { host, problem } = member;
    if (problem === null) continue;
    const answer = answerOf(member, members);
    const why = problem.replace(/\.$/, "");
    if (answer === undefined) {
      const remedy =
        "Everything else was checked without it. If it is up, check that ssh reaches it, or give its name for ssh: quorate check HOST…";
      fault("HOST_UNREACHABLE", host, `could not be checked: ${why}`, remedy);
    } else if (answer.answers) {
      const what = `was checked without ssh (${why}), and so not for its version, units, ports, keys, free space, self-test and past lapses`;
      note("HOST_UNREACHABLE", host, what, bySsh);
      findGaps(host, answer, note);
    } else {
      fault(
        "HOST_UNREACHABLE",
        host,
        `is joined, but was not checked: ssh failed (${why}), and it gave no answer over the bus`,
        bySsh,
      );
    }
  }
}
