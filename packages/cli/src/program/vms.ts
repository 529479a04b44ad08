import { MIGRATION_BANDWIDTH_MAXIMUM, PRIO_MAXIMUM } from "@quorate/contracts";
import { type Command, Option } from "commander";
import { wholeNumber } from "../argument-types.ts";
import { withDialogue } from "../commands/replication/dialogue.ts";
import { forgetVm } from "../commands/vm/forget.ts";
import { discoverVms, discoverWithoutNode } from "../commands/vm/discover.ts";
import { planUnmanaged } from "../commands/vm/plan-unmanaged.ts";
import { adoptVms } from "../commands/vm/adopt.ts";
import { withProgressBar } from "../progress-bar.ts";
import { defineVms } from "../commands/vm/define.ts";
import { dumpDefinition } from "../commands/vm/dumpxml.ts";
import { listVms, planVms, showVm } from "../commands/vm/vms.ts";
import { cancelMove, moveVm, type MoveOptions } from "../commands/vm/move.ts";
import { protectVms } from "../commands/vm/protection.ts";
import { releaseVms } from "../commands/vm/release.ts";
import { renameVm } from "../commands/vm/rename.ts";
import { withToleranceWarning } from "../commands/vm/tolerance-warning.ts";
import { showUri } from "../commands/vm/libvirt-uri.ts";
import { openSerialConsole } from "../commands/vm/serial-console.ts";
import type { NamingOutput } from "../naming-output.ts";
import { canAsk, confirm } from "../prompt.ts";
import { addReplication } from "./replication.ts";
import { withNodeOptions, type SetAction } from "./registration.ts";
import { addPolicy } from "./rules.ts";
import { addPowerCommands, forceOption, timeoutOption, waitOptions } from "./vm-power.ts";

/** Adds `quorate vm` and `quorate plan`. */
export function addVms(program: Command, output: NamingOutput, setAction: SetAction): void {
  const vm = program.command("vm").description("manage virtual machines");
  setAction(
    withNodeOptions(
      vm
        .command("list")
        .summary("list all VMs")
        .description("list all VMs: where each one runs, or what it waits for"),
    ),
    (options) => listVms(options, output.hosts),
  );
  const showing = withNodeOptions(vm.command("show").description("show one VM").argument("<name>"));
  setAction(showing, (options) => showVm(options, showing.args[0] ?? "", output.hosts));
  const dumping = withNodeOptions(vm.command("dumpxml"), "act")
    .description("print a VM's definition (libvirt XML)")
    .argument("<name>");
  setAction(dumping, (options) => dumpDefinition(options, dumping.args[0] ?? ""));
  const defining = withNodeOptions(vm.command("define"), "act")
    .summary("let Quorate manage VMs, or change them")
    .description("let Quorate manage VMs, or change their definitions (libvirt XML)")
    .argument("[file...]", "XML files on this host; - reads one from standard input")
    .option("--domain <name>", "a VM of the node's libvirt, instead of a file")
    .option("--prio <number>", "higher is started first", wholeNumber(0, PRIO_MAXIMUM))
    .option("--stopped", "do not start the VM")
    .option("--node <node>", "first start: id, name or address (default: this host; any for several files)")
    .addOption(new Option("--anywhere", "first start: on the host that the master chooses").conflicts("node"))
    .option(
      "--force",
      "also undo what was changed since vm dumpxml printed the file, or use a disk with old data",
    )
    .option("--dry-run", "show what would be changed, and change nothing");
  setAction(defining, (options) =>
    withProgressBar(output, options, (onProgress) =>
      withToleranceWarning(options, () =>
        defineVms(options, defining.args, {
          ...defining.opts(),
          onName: (name) => output.keep([name]),
          onProgress,
        }),
      ),
    ),
  );
  const discovering = withNodeOptions(vm.command("discover"))
    .summary("list VMs that Quorate does not manage yet")
    .description("list VMs of libvirt that Quorate does not manage yet")
    .option("--node <node>", "look on this node: id, name or address (default: this host)")
    .addOption(
      new Option("--offline", "look on this host, before it is part of a cluster").conflicts("node"),
    );
  setAction(discovering, async (options) => {
    const { node, offline } = discovering.opts<{ node?: string; offline?: boolean }>();
    return offline === true ? discoverWithoutNode() : discoverVms(options, node, output);
  });
  const adopting = withNodeOptions(vm.command("adopt"), "act")
    .summary("let Quorate manage VMs without a restart")
    .description(
      "let Quorate manage VMs of this host without a restart. One that could fail over is live-migrated to another host, and any other stays where it is",
    )
    .argument("[name...]")
    .option("--all", "all VMs that Quorate does not manage yet")
    .option("--node <node>", "adopt from this node: id, name or address (default: this host)")
    .option("--replicate", "also keep a copy of their local disks on a second host, so that they fail over")
    .option("--to <node>", "with --replicate, that host (default: the one with the most free space)")
    .option("--dry-run", "show what would be done, and change nothing")
    .option("--yes", "do not ask for confirmation");
  setAction(adopting, (options) => adoptVms(options, adopting.args, adopting.opts(), output));
  addPowerCommands(vm, output, setAction);
  const connecting = withNodeOptions(vm.command("console"), "place")
    .summary("open a VM's serial console")
    .description("open a VM's serial console, over ssh if it runs on another host; Ctrl-] closes it")
    .argument("<name>")
    .option("--force", "disconnect anyone who has it open");
  setAction(connecting, (options) => openSerialConsole(options, connecting.args[0] ?? "", connecting.opts()));
  const locating = withNodeOptions(vm.command("uri"), "act")
    .description("print the libvirt URI of a VM's host")
    .argument("<name>")
    .option("--local", "without ssh if the VM runs on this host");
  setAction(locating, (options) => showUri(options, locating.args[0] ?? "", locating.opts()));
  const forgetting = withNodeOptions(vm.command("forget"), "act")
    .summary("shut a VM down and stop managing it")
    .description("shut a VM down and stop managing it; `quorate vm release` leaves it running")
    .argument("<name>")
    .option("--yes", "do not ask for confirmation at a terminal")
    .addOption(timeoutOption("how long to wait for its shutdown"))
    .addOption(forceOption());
  setAction(forgetting, (options) =>
    forgetVm(
      options,
      forgetting.args[0] ?? "",
      waitOptions(forgetting.opts(), output),
      async (plan, declined) => {
        // Released versions never asked, so scripts give no --yes.
        const isScript = options.json === true || !canAsk(output);
        if (!isScript && forgetting.opts<{ yes?: boolean }>().yes !== true)
          await confirm(output, {}, plan, declined);
      },
    ),
  );
  const releasing = withNodeOptions(vm.command("release"), "act")
    .summary("hand VMs back to libvirt, without a restart")
    .description("stop managing VMs, and leave them to the libvirt of their hosts; running ones run on")
    .argument("[name...]")
    .option("--all", "all VMs, on all hosts")
    .option("--undo", "manage them again, unless they have been shut down since")
    .option("--yes", "do not ask for confirmation");
  setAction(releasing, (options) =>
    withDialogue(options, output, (dialogue) => releaseVms(dialogue, releasing.args, releasing.opts())),
  );
  const renaming = withNodeOptions(vm.command("rename"), "act")
    .description("rename a stopped VM, in its rules and groups too")
    .argument("<name>")
    .argument("<new-name>");
  setAction(renaming, (options) => renameVm(options, renaming.args[0] ?? "", renaming.args[1] ?? ""));
  const protections: [string, boolean, string][] = [
    ["unprotect", false, "let running VMs run on without Quorate, and without failover"],
    ["protect", true, "protect such VMs again, while they run"],
  ];
  for (const [name, isWanted, description] of protections) {
    const command = withNodeOptions(vm.command(name).description(description), "act")
      .argument("[name...]")
      .option("--all", "all of them, on all hosts");
    setAction(command, (options) =>
      protectVms(options, command.args, { ...command.opts<{ all?: boolean }>(), isWanted }),
    );
  }
  const moving = withNodeOptions(vm.command("move"), "act")
    .summary("move a VM to another node")
    .description("move a VM to another node, live or by a restart (see policy), and wait until it is there")
    .argument("<name>")
    .argument("<node>", "id, name or address")
    .option(
      "--with-disks [directory]",
      "take its local disks along, to the same paths or into this directory",
    )
    .option("--dry-run", "show what would be done, and change nothing")
    .option(
      "--bandwidth <MiB/s>",
      "limit for this live migration; 0 for none (default: migration_bandwidth)",
      wholeNumber(0, MIGRATION_BANDWIDTH_MAXIMUM),
    )
    .addOption(timeoutOption("how long to wait while nothing happens"))
    .addOption(forceOption("in a move by restart, "));
  setAction(moving, (options) => {
    const progress = (text: string) => {
      if (options.json !== true) output.write(text);
    };
    return moveVm(options, moving.args[0] ?? "", moving.args[1] ?? "", progress, moving.opts<MoveOptions>());
  });
  const cancelling = withNodeOptions(vm.command("cancel"), "act")
    .summary("cancel a VM's live migration")
    .description("cancel a VM's live migration or move by restart; the VM runs on where it is")
    .argument("<name>");
  setAction(cancelling, (options) => cancelMove(options, cancelling.args[0] ?? ""));
  addPolicy(vm, output, setAction);
  addReplication(vm, output, setAction);
  const planning = withNodeOptions(program.command("plan"), "act")
    .summary("show where VMs would run after a failure")
    .description("show where the VMs would run after a failure, without changing anything")
    .option("--if <what...>", '"NODE down", or "NODE loses vmbr0" (default: how many hosts may fail)')
    .option("--unmanaged", "include the running VMs that Quorate does not manage yet");
  setAction(planning, (options) => {
    const { if: conditions = [], unmanaged } = planning.opts<{ if?: string[]; unmanaged?: boolean }>();
    return unmanaged === true ? planUnmanaged(options, conditions, output) : planVms(options, conditions);
  });
}
