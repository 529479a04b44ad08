import { posix } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import { replicateVms, type ReplicateOptions } from "../commands/replication/replicate.ts";
import { withDialogue } from "../commands/replication/dialogue.ts";
import { growDisk } from "../commands/replication/grow.ts";
import { unreplicateVms } from "../commands/replication/unreplicate.ts";
import { useCopy } from "../commands/replication/use-copy.ts";
import { cancelVerification, repairCopies, verifyCopies } from "../commands/replication/verify.ts";
import type { Output } from "../output.ts";
import { type SetAction, withNodeOptions } from "./registration.ts";

/** Adds the subcommands of `quorate vm` for replicated disks. */
export function addReplication(vm: Command, output: Output, setAction: SetAction): void {
  const replicating = withNodeOptions(vm.command("replicate"), "act")
    .summary("keep a copy of local disks on a second host")
    .description(
      "keep a copy of VMs' local disks on a second host, so that they can fail over; or move that copy",
    )
    .argument("<name...>")
    .option("--to <node>", "the second host: id, name or address (default: the one with the most free space)")
    .option("--directory <dir>", "where that host keeps the copy (default: as on the first host)", directory)
    .option("--restart", "restart a VM that cannot be switched to its replicated disks while it runs")
    .option("--no-wait", "do not wait until the data is copied")
    .option("--dry-run", "show what would be done, and change nothing")
    .option("--yes", "do not ask for confirmation");
  setAction(replicating, (options) =>
    withDialogue(options, output, (dialogue) =>
      replicateVms(dialogue, replicating.args, replicating.opts<ReplicateOptions>()),
    ),
  );
  const ending = withNodeOptions(vm.command("unreplicate"), "act")
    .summary("give up the second copy of local disks")
    .description("give up the second copy of VMs' disks; they run on, and can no longer fail over")
    .argument("<name...>")
    .option("--yes", "do not ask for confirmation");
  setAction(ending, (options) =>
    withDialogue(options, output, (dialogue) => unreplicateVms(dialogue, ending.args)),
  );
  const growing = withNodeOptions(vm.command("grow"), "act")
    .summary("make a replicated disk larger")
    .description("make a replicated disk of a running VM larger, on both hosts; a disk is never made smaller")
    .argument("<name>")
    .argument("<disk>", "its name in the definition, such as vda")
    .argument("<size>", "the new size, such as 500M, 40G or 1.5T", diskSize)
    .option("--yes", "do not ask for confirmation");
  setAction(growing, (options) => {
    const [name, target, sizeBytes] = growing.processedArgs as [string, string, number];
    return withDialogue(options, output, (dialogue) => growDisk(dialogue, name, target, sizeBytes));
  });
  const choosing = withNodeOptions(vm.command("use-copy"), "act")
    .summary("use a copy that may lack writes")
    .description("let a VM use a copy of its disks that is not known to be current; writes may be lost")
    .argument("<name>")
    .argument("<node>", "the host of that copy: id, name or address")
    .option("--yes", "do not ask for confirmation");
  setAction(choosing, (options) =>
    withDialogue(options, output, (dialogue) =>
      useCopy(dialogue, choosing.args[0] ?? "", choosing.args[1] ?? ""),
    ),
  );
  addVerification(vm, output, setAction);
}

function addVerification(vm: Command, output: Output, setAction: SetAction): void {
  const verifying = withNodeOptions(vm.command("verify"), "act")
    .summary("compare the two copies of replicated disks")
    .description(
      "compare the two copies of a VM's replicated disks, also while it runs; it changes nothing, and exits with 1 if they differ; a few differences in swap space or deleted files are normal",
    )
    .argument("<name>")
    .option("--no-wait", "do not wait for the result")
    .option("--cancel", "end the comparison or repair that is under way");
  setAction(verifying, (options) => {
    const [name = "", flags] = [verifying.args[0], verifying.opts<{ wait: boolean; cancel?: boolean }>()];
    return withDialogue(options, output, (dialogue) =>
      flags.cancel === true ? cancelVerification(dialogue, name) : verifyCopies(dialogue, name, flags),
    );
  });
  const repairing = withNodeOptions(vm.command("repair"), "act")
    .summary("make differing copies equal")
    .description(
      "overwrite the blocks in which `vm verify` found the copies different with those of one copy; the old content is saved first",
    )
    .argument("<name>")
    .requiredOption("--keep <node>", "the host of the copy to keep: id, name or address")
    .option("--yes", "do not ask for confirmation");
  setAction(repairing, (options) =>
    withDialogue(options, output, (dialogue) =>
      repairCopies(dialogue, repairing.args[0] ?? "", repairing.opts<{ keep: string }>().keep),
    ),
  );
}

/** The directory is on another host, so a relative path has no meaning. */
function directory(text: string): string {
  if (!text.startsWith("/"))
    throw new InvalidArgumentError("Give an absolute path, such as /var/lib/libvirt/images.");
  return posix.resolve(text);
}

/** The units are powers of 1024, as for qemu-img and LVM. A relative size could not be repeated safely. */
function diskSize(text: string): number {
  const [, number, unit = ""] = /^(\d+(?:\.\d+)?) ?([MGT])(?:iB)?$/i.exec(text) ?? [];
  const mib = Math.ceil(Number(number) * 1024 ** "MGT".indexOf(unit.toUpperCase()));
  if (!(mib >= 1 && mib <= 1024 ** 3))
    throw new InvalidArgumentError("Give the whole new size with M, G or T, such as 40G, up to 1024T.");
  return mib * 1024 ** 2;
}
