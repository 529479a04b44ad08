import { type Command, Option } from "commander";
import { reboot } from "../commands/maintenance/reboot.ts";
import { shutdown } from "../commands/maintenance/shutdown.ts";
import type { Output } from "../output.ts";
import { type SetAction, withNodeOptions } from "./registration.ts";

export function addReboot(node: Command, output: Output, setAction: SetAction): void {
  const planning = ["update", "ifNeeded", "leaveLocal", "interruptOnly", "dryRun"];
  const command = withNodeOptions(node.command("reboot"), "act")
    .summary("reboot hosts one at a time, while their VMs keep running")
    .description("show a plan, ask, and then drain, reboot and refill one host at a time, the master last")
    .argument("[node...]", "id, name or address")
    .option("--all", "all hosts; continues a run of the last day that was not completed")
    .option("--update", "run /etc/quorate/update on each host before its reboot")
    .option("--if-needed", "do not reboot a host without a new kernel or /run/reboot-required")
    .option("--leave-local", "copy no disks: shut VMs with local disks down with their host")
    .option(
      "--interrupt-only <vms>",
      "refuse to interrupt other VMs than these, separated by commas; '' for none",
    )
    .option("--dry-run", "show what would be done, and change nothing")
    .option("--yes", "do not ask for confirmation")
    .option("--no-wait", "do not wait for the end")
    .addOption(new Option("--follow", "show the progress of the last run until it ends").conflicts(planning))
    .addOption(new Option("--cancel", "cancel the run in progress").conflicts(planning));
  setAction(command, () => reboot(command.args, command.opts(), output));
}

export function addShutdown(program: Command, output: Output, setAction: SetAction): void {
  const command = withNodeOptions(program.command("shutdown"), "act")
    .summary("shut down all VMs, and power off all hosts")
    .description(
      "shut down all VMs in reverse start order, and power off all hosts; without a quorum, only this one",
    )
    .option("--within <time>", "force what is left, so that the hosts are off by then", "15m")
    .option("--dry-run", "show what would be done, and change nothing")
    .option("--yes", "do not ask for confirmation");
  setAction(command, () => shutdown(command.opts(), output));
}
