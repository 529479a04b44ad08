import type { Command } from "commander";
import { listStorages } from "../commands/storage/list.ts";
import type { NamingOutput } from "../naming-output.ts";
import { withNodeOptions, type SetAction } from "./registration.ts";

/** Adds `quorate storage`. */
export function addStorage(program: Command, output: NamingOutput, setAction: SetAction): void {
  const storage = program.command("storage").description("inspect the storage of the VMs");
  const listing = withNodeOptions(storage.command("list"))
    .summary("list the storages")
    .description("list each storage: its kind, how it is fenced, which hosts reach it, and which VMs use it")
    .option("-v, --verbose", "name all VMs of each storage");
  setAction(listing, (options) =>
    listStorages(options, output.hosts, listing.opts<{ verbose?: boolean }>().verbose === true),
  );
}
