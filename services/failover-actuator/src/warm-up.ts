import { getPriority, setPriority } from "node:os";
import type { ClusterConfig } from "@quorate/contracts";
import { hostConfig } from "@quorate/corosync-conf";
import { warmUpRestart } from "@quorate/core-vm";
import { warmUpTakeOvers } from "@quorate/core-failover";
import { readDefinition } from "@quorate/host";
import { Bus, readRunningConf, type ServiceContext } from "@quorate/runtime";
import type { Drivers } from "./drivers.ts";
import { RecordStore } from "./vm/inventory/record-store.ts";
import { createReadyDrivers } from "./real-drivers.ts";

/** Parsing this many definitions is enough to run all of the parser's code. */
const DEFINITIONS = 3;
/** How long to wait for a grant. With the default token, grants arrive twice as often. */
const GRANT_WAIT_MS = 1000;

/**
 * Warms up a successor: it reads what a start reads, and starts the tools. The gates of running VMs stay open for less
 * than a token after the predecessor exits, and parsing the first definition cold takes a tenth of that.
 */
export async function warmUpStart(context: ServiceContext): Promise<Drivers> {
  const config = hostConfig(readRunningConf(context), context.runningConfFile);
  const store = new RecordStore(context.stateDir);
  for (const { definition } of store.peekRecords(context.logger).slice(0, DEFINITIONS)) {
    const xml = await store.readDefinition(definition);
    try {
      if (xml !== null) readDefinition(xml, "a definition");
    } catch {
      // A broken definition is reported when it is needed.
    }
  }
  await warmUpBus(context, config);
  for (const _ of warmUpTakeOvers());
  warmUpRestart();
  takePriority();
  return createReadyDrivers(context, config);
}

/** Warms up the bus client: it connects, receives one grant and disconnects. */
async function warmUpBus(
  { credentials, nodeId, logger }: ServiceContext,
  { clusterName }: ClusterConfig,
): Promise<void> {
  // The running process shares this log, and a logged connection would look like a restart.
  const quiet = logger.child({}, { level: "warn" });
  const name = "successor of failover-actuator";
  const bus = new Bus({ credentials, clusterName, nodeId, name, logger: quiet });
  await new Promise<void>((resolve) => {
    bus.subscribeLocal("grant", () => resolve());
    setTimeout(resolve, GRANT_WAIT_MS);
  });
  await bus.close();
}

/**
 * Restores the parent's priority. A successor loads at a low priority, and the tools that it starts would inherit that.
 */
function takePriority(): void {
  try {
    setPriority(getPriority(process.ppid));
  } catch {
    // This is best effort, because some containers do not permit it.
  }
}
