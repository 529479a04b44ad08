/** The edit of the configuration that the rule flags of `quorate vm policy` stand for. */
import { editRules, type RulesEdit, type VmLine } from "@quorate/queries";
import { isDeepStrictEqual } from "node:util";
import { QuorateError, rulesOf } from "@quorate/contracts";
import { setVmRules } from "@quorate/corosync-conf";
import { keyChangesOf, type RulesRequest } from "./rule-flags.ts";

/** The edit returns the given document if the VM has these rules already. It throws QuorateError if they cannot hold. */
export function rulesEdit(request: RulesRequest, line: VmLine | undefined): RulesEdit {
  const { vm } = request;
  return (document, config) => {
    const changes = keyChangesOf(request, config);
    const edited = editRules(document.text, (now) => setVmRules(now, vm, changes));
    const [before, after] = [config, edited.config].map(({ machines }) => rulesOf(machines?.rules, vm));
    // The rules are compared and not their text, because the file may name a host that the command gives by its id.
    if (isDeepStrictEqual(before, after)) return document;
    if (line !== undefined && after?.hosts !== undefined && !isDeepStrictEqual(before?.hosts, after.hosts))
      refuseHostsWithoutDisks(line, after.hosts);
    return edited.document;
  };
}

function refuseHostsWithoutDisks(
  { vm, storage, keeper, replication }: VmLine,
  hosts: readonly number[],
): void {
  const holders = replication?.copies.map(({ node }) => node) ?? (storage === "local" ? [keeper] : []);
  if (holders.length === 0 || holders.some((node) => hosts.includes(node))) return;
  throw new QuorateError(
    "UNSAFE",
    `The disks of ${vm} are only on node ${holders.join(" and node ")}, so it could start on none of these hosts. Nothing was changed.`,
    "Add a host that has its disks to --hosts.",
  );
}
