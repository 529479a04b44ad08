/** Finds the bridge ports that STP holds back. It reads sysfs, because a process for each start of a VM would cost too much. */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { isVmLink } from "../definition/vm-number.ts";

export const LINK_DIRECTORY = "/sys/class/net";
/** The kernel's states `listening`, `learning` and `blocking`. */
const HELD_STATES = ["1", "2", "4"];

/** Returns the names of those ports, on all bridges. What cannot be read counts as forwarding. */
export async function heldPorts(directory: string): Promise<Set<string>> {
  const list = (...path: string[]) => readdir(join(directory, ...path)).catch(() => []);
  const read = (...path: string[]) =>
    readFile(join(directory, ...path), "utf8").then(
      (text) => text.trim(),
      () => "",
    );
  const held = new Set<string>();
  for (const bridge of await list()) {
    if (isVmLink(bridge) || ["", "0"].includes(await read(bridge, "bridge/stp_state"))) continue;
    for (const port of await list(bridge, "brif"))
      if (HELD_STATES.includes(await read(port, "brport/state"))) held.add(port);
  }
  return held;
}
