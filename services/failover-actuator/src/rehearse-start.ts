import { getPriority, setPriority } from "node:os";
import type { ClusterConfig } from "@quorate/contracts";
import { decodeText, encodeText, hostConfig } from "@quorate/corosync-conf";
import { warmUpRestart, warmUpTakeOvers } from "@quorate/core-failover";
import { readDefinition } from "@quorate/host";
import { Bus, readRunningConf, type ServiceContext } from "@quorate/runtime";
import type { Drivers } from "./drivers.ts";
import { RecordStore } from "./machines/record-store.ts";
import { createReadyDrivers } from "./real-drivers.ts";

/** So many show all the code that reads them. */
const DEFINITIONS = 3;
/** With the usual token the next grant comes twice as soon. */
const HEARD_WITHIN_MS = 1000;

/**
 * Reads what a start reads, and starts its tools: the gates of VMs that run here are open for less than a token after the
 * predecessor's end, and reading the first definition takes a tenth of that.
 */
export async function warmUpStart(context: ServiceContext): Promise<Drivers> {
  const config = hostConfig(decodeText(readRunningConf(context, encodeText)), context.runningConfFile);
  const store = new RecordStore(context.stateDir);
  for (const { definition } of store.peekRecords(context.logger).slice(0, DEFINITIONS)) {
    const xml = await store.readDefinition(definition);
    try {
      if (xml !== null) readDefinition(xml, "a definition");
    } catch {
      // Whoever needs it says what is wrong with it.
    }
  }
  await warmUpHearing(context, config);
  for (const _ of warmUpTakeOvers());
  warmUpRestart();
  takePriority();
  return createReadyDrivers(context, config);
}

/** Connects, hears one grant as every first one is heard, and leaves. */
async function warmUpHearing(
  { credentials, nodeId, logger }: ServiceContext,
  { clusterName }: ClusterConfig,
): Promise<void> {
  // The log is the running process's too, where a new connection would look like a restart.
  const quiet = logger.child({}, { level: "warn" });
  const name = "successor of failover-actuator";
  const bus = new Bus({ credentials, clusterName, nodeId, name, logger: quiet });
  await new Promise<void>((resolve) => {
    bus.subscribeLocal("grant", () => resolve());
    setTimeout(resolve, HEARD_WITHIN_MS);
  });
  await bus.close();
}

/** Tools keep the priority that they are started with, and a successor loads its program at a low one. */
function takePriority(): void {
  try {
    setPriority(getPriority(process.ppid));
  } catch {
    // A wish; refused in some containers.
  }
}
