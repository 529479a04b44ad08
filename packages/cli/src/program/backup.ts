import type { Command } from "commander";
import { backUp } from "../commands/backup/backup.ts";
import { restoreBackup } from "../commands/backup/restore.ts";
import type { NamingOutput } from "../naming-output.ts";
import { withNodeOptions, type SetAction } from "./registration.ts";

export function addBackup(program: Command, output: NamingOutput, setAction: SetAction): void {
  const backup = withNodeOptions(program.command("backup"), "act")
    .summary("save the configuration and the VMs' definitions")
    .description("save the configuration and the VMs' definitions and policies to a file, which is a secret")
    .argument("<file>")
    .option("--force", "save what this node knows, even without a master");
  setAction(backup, (options) =>
    backUp(options, backup.args[0] ?? "", backup.opts<{ force?: boolean }>().force === true),
  );
  const restore = withNodeOptions(program.command("restore"), "act")
    .summary("bring back what a backup has")
    .description("add the settings and VMs of a backup that the cluster lacks; the VMs come back stopped")
    .argument("<file>")
    .option("--node <node>", "the host for VMs with local disks whose own host is not in the cluster")
    .option("--force", "restore VMs although a host, which may still run them, is not a member")
    .option("--print-config", "print the saved configuration, and change nothing");
  setAction(restore, (options) => restoreBackup(options, restore.args[0] ?? "", restore.opts(), output));
}
