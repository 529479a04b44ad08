import { type Problem, quotedForShell } from "@quorate/contracts";
import { lowSpaceAmount, someOf } from "../storage/texts.ts";
import type { VmKnowledge } from "../vm/lines.ts";
import { VmStates } from "../vm/state.ts";

/** Reports each nearly full file system once, however many hosts see it. */
export function lowSpaceProblems(knowledge: VmKnowledge | null): Problem[] {
  if (knowledge === null) return [];
  const { own, master } = knowledge;
  const states = new VmStates(own, master);
  const seen = (master ?? own).reports
    .filter((report) => states.isCurrent(report))
    .flatMap(({ node, lowSpace = [] }) => lowSpace.map((each) => ({ node, ...each })));
  const bySystem = Map.groupBy(seen, ({ node, isLocal, storage, directory }) =>
    isLocal ? `${node}:${directory}` : storage,
  );
  return [...bySystem].flatMap(([subject, all]) => {
    const [least] = all.toSorted((left, right) => left.freeMib - right.freeMib);
    if (least === undefined) return [];
    const { node, isLocal, storage, directory } = least;
    const what = isLocal ? `The file system of ${directory} on node ${node}` : `The storage ${storage}`;
    const vms = someOf([...new Set(all.flatMap((each) => each.vms))].sort());
    return {
      code: "storage_low",
      message: `${what} has ${lowSpaceAmount(least)}, and the disks of ${vms} can still grow there.`,
      facts: {
        subject,
        remedy: `Free space there, or enlarge it, before guests pause. To see it, run on node ${node}: df -h ${quotedForShell(directory)}`,
      },
    };
  });
}
