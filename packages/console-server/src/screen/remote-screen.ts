/** The console's end of a connection to a VM's VNC server. */
import {
  type NodeId,
  QuorateError,
  quotedForShell,
  SCREEN_CHUNK_BYTES,
  SCREEN_READ_WAIT_MS,
} from "@quorate/contracts";
import { fetchVmKnowledge, linesOf } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";

const SERVICE = "failover-actuator";
const LIMIT_MS = SCREEN_READ_WAIT_MS + 5000;

/** One read and one write may be in flight. After either has thrown, bytes may be missing, so the screen must be closed. */
export interface RemoteScreen {
  readonly node: NodeId;
  /** The result is empty while the picture does not change, and null at the end. */
  read(): Promise<Buffer | null>;
  write(data: Buffer): Promise<void>;
  close(): Promise<void>;
}

/** Opens a managed VM's screen on its host. `useBus` is called for each request. Throws QuorateError. */
export async function openScreen(useBus: () => Promise<Bus>, vm: string): Promise<RemoteScreen> {
  const node = await hostOf(await useBus(), vm);
  const { id } = await (await useBus()).request(SERVICE, "screen-open", node, { vm }, LIMIT_MS);
  return {
    node,
    async read() {
      const { data } = await (await useBus()).request(SERVICE, "screen-read", node, { id }, LIMIT_MS);
      return data === null ? null : Buffer.from(data, "base64");
    },
    async write(bytes) {
      for (let at = 0; at < bytes.length; at += SCREEN_CHUNK_BYTES) {
        const data = bytes.toString("base64", at, at + SCREEN_CHUNK_BYTES);
        await (await useBus()).request(SERVICE, "screen-write", node, { id, data }, LIMIT_MS);
      }
    },
    async close() {
      try {
        await (await useBus()).request(SERVICE, "screen-close", node, { id }, LIMIT_MS);
      } catch {
        // The host closes a screen that nobody reads.
      }
    },
  };
}

async function hostOf(bus: Bus, vm: string): Promise<NodeId> {
  const line = linesOf(await fetchVmKnowledge(bus, bus.nodeId, { vms: [vm] })).find((each) => each.vm === vm);
  if (line === undefined)
    throw new QuorateError("MACHINE_UNKNOWN", `Quorate manages no VM ${vm}.`, "See: quorate vm list");
  if (line.node !== null && line.state !== "stopped" && line.state !== "down") return line.node;
  const name = quotedForShell(vm);
  const hint =
    line.wanted === "running" ? `See: quorate vm show ${name}` : `Start it: quorate vm start ${name}`;
  throw new QuorateError("MACHINE_NOT_RUNNING", `${vm} is not running, so it has no screen.`, hint);
}
