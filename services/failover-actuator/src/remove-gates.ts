import { QuorateError } from "@quorate/contracts";
import { removeGates } from "@quorate/host";
import { GateMonitor } from "@quorate/host/resources";
import { DEFAULT_RUN_DIR, monotonicUs } from "@quorate/runtime";

/** Runs `remove-gates` for `quorate node prepare-removal --remove-gates`, which has made sure that the node is stopped. */
export async function runRemoveGates(): Promise<void> {
  try {
    const context = { nowUs: monotonicUs };
    const { removedAddresses, removedTables, heldBack } = await removeGates(context);
    if (heldBack.length === 0) await new GateMonitor(context, DEFAULT_RUN_DIR).end();
    const say = (line: string) => process.stdout.write(`${line}\n`);
    for (const address of removedAddresses) say(`The cluster address ${address} was removed from this host.`);
    if (removedTables.length > 0) say(`These nftables tables were removed: ${removedTables.join(", ")}.`);
    if (heldBack.length > 0)
      say(
        `A managed VM has left this behind, and may run on another host by now: ${heldBack.join(", ")}.\n` +
          "The tables quorate_machines keep that cut off until the next boot. They do not block other VMs.",
      );
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    process.stderr.write(`${error.message}\n  what to do: ${error.hint}\n`);
    process.exitCode = error.exitCode;
  }
}
