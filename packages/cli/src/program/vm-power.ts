import { durationText } from "@quorate/corosync-conf";
import { type Command, Option } from "commander";
import { timeLimit } from "../argument-types.ts";
import { endHold, runUnderHold } from "../commands/vm/hold.ts";
import { restartVms } from "../commands/vm/restart.ts";
import { chooseImages } from "../commands/vm/choose-images.ts";
import { startOrStop } from "../commands/vm/start-stop.ts";
import { DEFAULT_WAIT_MS, type WaitOptions } from "../commands/vm/wait.ts";
import type { Output } from "../output.ts";
import { type SetAction, withNodeOptions } from "./registration.ts";

interface Flags {
  all?: boolean;
  image?: string[];
  wait?: boolean;
  force?: boolean;
  timeout?: number;
  json?: boolean;
}

const STATE_COMMANDS = [
  ["start", "running", "start VMs, in their start order, on hosts that have room"],
  ["stop", "stopped", "shut VMs down, in the reverse of their start order; they stay off"],
] as const;

/** Adds `quorate vm start`, `stop`, `restart` and `hold`. */
export function addPowerCommands(vm: Command, output: Output, setAction: SetAction): void {
  for (const [name, wanted, description] of STATE_COMMANDS) {
    const command = withNodeOptions(vm.command(name).description(description), "act")
      .argument("[name...]")
      .option("--all", "all VMs, on all hosts")
      .option("--wait", `return only when they are ${wanted === "running" ? "ready" : "stopped"}`)
      .addOption(timeoutOption("like --wait, for at most this long").implies({ wait: true }));
    if (wanted === "stopped") command.addOption(forceOption().implies({ wait: true }));
    if (wanted === "running") command.addOption(imageOption());
    setAction(command, async (options) => {
      const flags = command.opts<Flags>();
      if (flags.image !== undefined) await chooseImages(options, command.args, flags.image);
      const wait = flags.wait === true ? waitOptions(flags, output) : null;
      return await startOrStop(options, command.args, { wanted, all: flags.all === true, wait });
    });
  }
  const restarting = withNodeOptions(vm.command("restart"), "act")
    .summary("shut VMs down and start them again")
    .description("restart VMs with their current definitions, one at a time, and wait until each is ready")
    .argument("[name...]")
    .option("--all", "all VMs that should run, on all hosts")
    .addOption(timeoutOption("how long to wait for each VM"))
    .addOption(forceOption());
  setAction(restarting, (options) => {
    const flags = restarting.opts<Flags>();
    return restartVms(options, restarting.args, {
      all: flags.all === true,
      wait: waitOptions(flags, output),
    });
  });
  const holding = withNodeOptions(vm.command("hold"), "act")
    .summary("run qemu-img on a stopped VM's disks")
    .description("run a command on the disks of a stopped VM, which cannot start meanwhile")
    .argument("<name>")
    .argument("[command...]", "after --, such as: qemu-img check IMAGE")
    .option("--end", "end a hold on any host, and kill its command");
  setAction(holding, (options) => {
    const [name = "", ...command] = holding.args;
    return (holding.opts<{ end?: boolean }>().end === true ? endHold : runUnderHold)(options, name, command);
  });
}

export function waitOptions(
  { timeout = DEFAULT_WAIT_MS, force = false, json }: Flags,
  output: Output,
): WaitOptions {
  const progress = (text: string) => {
    if (json !== true && text !== "") output.write(text);
  };
  return { limitMs: timeout, force, progress };
}

export function forceOption(when = ""): Option {
  return new Option("--force", `${when}force the guest off, as if its power were cut`);
}

export function timeoutOption(description: string): Option {
  const text = `${description} (default: ${durationText(DEFAULT_WAIT_MS)})`;
  return new Option("--timeout <time>", text).argParser(timeLimit);
}

function imageOption(): Option {
  return new Option(
    "--image <image>",
    "if the VM waits for a choice: the image to start from, once for each disk",
  )
    .argParser((image, earlier?: string[]) => [...(earlier ?? []), image])
    .conflicts("all");
}
