import { type NodeId, quotedForShell } from "@quorate/contracts";
import { currentCopies } from "./copy-texts.ts";
import { hostNetworkNotes } from "./notes.ts";
import { usesLocalDisk } from "./lines.ts";
import type { VmLine } from "./schema.ts";

/** What a VM's line shows against a move to this node. The master knows more, and decides. */
export function moveObstacles(line: VmLine, node: NodeId, withDisks: boolean): string[] {
  const { vm, offers, replication } = line;
  const lacksCopy =
    replication !== undefined && !currentCopies(replication).some((copy) => copy.node === node);
  return [
    ...(usesLocalDisk(line) && !withDisks
      ? [
          `The disk of ${vm} is on its host only. To take it along: quorate vm move ${quotedForShell(vm)} ${node} --with-disks`,
        ]
      : []),
    ...hostNetworkNotes(line).map((note) => `${vm} stays, because ${note}`),
    ...(offers?.lacking ?? []).flatMap(({ nodes, what }) =>
      nodes.includes(node) ? `Node ${node} lacks ${what}.` : [],
    ),
    ...(lacksCopy ? [`Node ${node} has no current copy of the disks of ${vm}.`] : []),
    ...(line.unprotected ? [`${vm} is unprotected.`] : []),
  ];
}
