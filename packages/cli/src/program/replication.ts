import { posix } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import { replicateVms, type ReplicateOptions } from "../commands/replication/replicate.ts";
import { withDialogue } from "../commands/replication/dialogue.ts";
import { unreplicateVms } from "../commands/replication/unreplicate.ts";
import { useCopy } from "../commands/replication/use-copy.ts";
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
    .option("--no-restart", "do not restart a running VM; replication begins at its next start")
    .option("--no-wait", "do not wait until the data is copied")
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
}

/** The directory is on another host, so a relative path has no meaning. */
function directory(text: string): string {
  if (!text.startsWith("/"))
    throw new InvalidArgumentError("Give an absolute path, such as /var/lib/libvirt/images.");
  return posix.resolve(text);
}
