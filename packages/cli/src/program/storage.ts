import type { Command } from "commander";
import { listStorages } from "../commands/storage/list.ts";
import { testStorage } from "../commands/storage/test.ts";
import type { NamingOutput } from "../naming-output.ts";
import { terminalPrompt } from "../prompt.ts";
import { withNodeOptions, type SetAction } from "./registration.ts";

/** Adds `quorate storage`. */
export function addStorage(program: Command, output: NamingOutput, setAction: SetAction): void {
  const storage = program.command("storage").description("inspect and test the storage of the VMs");
  const listing = withNodeOptions(storage.command("list"))
    .summary("list the storages")
    .description("list each storage: its kind, how it is fenced, which hosts reach it, and which VMs use it")
    .option("-v, --verbose", "name all VMs of each storage");
  setAction(listing, (options) =>
    listStorages(options, output.hosts, listing.opts<{ verbose?: boolean }>().verbose === true),
  );
  const testing = withNodeOptions(storage.command("test"))
    .summary("prove that a SAN fences a host")
    .description("prove that a SAN refuses a preempted host, and then fence its VMs by reservations")
    .argument("<storage>", "a volume group, a device, or a name from quorate storage list")
    .requiredOption("--scratch <device>", "an empty LUN on the same array, or an empty logical volume")
    .option("--preempt <node>", "the other host of the test; with a scratch volume it must be drained")
    .option("--yes", "do not ask for confirmation");
  setAction(testing, (options) => {
    const { scratch, preempt, yes } = testing.opts<{ scratch: string; preempt?: string; yes?: boolean }>();
    const ask = yes === true ? null : terminalPrompt(output);
    const tell = (text: string) => output.writeError(text);
    return testStorage(options, { storage: testing.args[0] ?? "", scratch, preempt, ask, tell });
  });
}
