/** The option `--image` of `quorate vm start`. */
import { QuorateError } from "@quorate/contracts";
import { fetchNamedVms, type NodeDirs, vmLines } from "@quorate/queries";
import { issuer } from "@quorate/runtime";
import { COMMAND_LIMIT_MS } from "./pending.ts";
import { lineOf, withVms } from "./vms.ts";

/** Throws QuorateError unless the VM waits for this choice. */
export async function chooseImages(
  paths: NodeDirs,
  names: readonly string[],
  images: string[],
): Promise<void> {
  const [name] = names;
  if (name === undefined || names.length > 1)
    throw new QuorateError(
      "USAGE",
      "--image needs the name of one VM.",
      "To see which wait: quorate vm list",
    );
  await withVms(paths, async (bus, { nodeId }) => {
    const { own, master } = await fetchNamedVms(bus, nodeId, [name]);
    const { vm } = lineOf(vmLines(own, master), name);
    const body = { vm, images, by: issuer() };
    await bus.request("failover-actuator", "machine-choose-images", nodeId, body, COMMAND_LIMIT_MS);
  });
}
