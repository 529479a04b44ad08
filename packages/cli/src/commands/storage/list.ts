import type { HostNames } from "@quorate/contracts";
import { fetchStorageList, type NodeDirs, runningConfiguration, unlessVmsOff } from "@quorate/queries";
import type { CommandResult } from "../../output.ts";
import { withBus } from "../config/change.ts";
import { storageListText } from "./list-text.ts";

export async function listStorages(
  paths: NodeDirs,
  hosts: HostNames,
  isVerbose: boolean,
): Promise<CommandResult> {
  return withBus(paths, async (bus, { nodeId, stateDir }) => {
    const nodes = runningConfiguration(stateDir)?.nodes.map(({ id }) => id) ?? [nodeId];
    const list = await unlessVmsOff(bus, nodeId, () => fetchStorageList(bus, nodeId, nodes));
    return { json: list, text: storageListText(list, hosts, isVerbose) };
  });
}
