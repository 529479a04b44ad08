/**
 * The entry point of the extension thread, which is bundled as dist/extension.js. It does nothing but follow the grants, so
 * it does not log either: the cores report what it has done.
 */
import { parentPort, receiveMessageOnPort, workerData } from "node:worker_threads";
import { GateExtender, type GateKind } from "@quorate/core-failover/extender";
import { NftExtension } from "@quorate/host/extension";
import { BoottimeJumpDetector, followGrants, LoopClock, monotonicUs } from "@quorate/runtime";
import { type Allowed, MESSAGES_VERSION, type ThreadData } from "./messages.ts";

const { version, ports, ...access } = workerData as ThreadData;
if (version !== MESSAGES_VERSION) throw new Error("another version of Quorate was installed meanwhile");

const nft = new NftExtension({ nowUs: monotonicUs });

function extenderOf(kind: GateKind): GateExtender<Allowed> {
  const port = ports[kind];
  const clock = new LoopClock();
  const boottime = new BoottimeJumpDetector();
  let allowed: Allowed | null = null;
  return new GateExtender<Allowed>(kind, {
    nowUs: monotonicUs,
    wakeAfter: (delayUs, wake) => clock.wakeAfter(delayUs, wake),
    suspendedUs: () => boottime.check(),
    allowed: () => {
      for (let next = receiveMessageOnPort(port); next !== undefined; next = receiveMessageOnPort(port))
        allowed = next.message as Allowed | null;
      return allowed;
    },
    announce: (extension) => port.postMessage(extension),
    permit: ({ elements }, timeoutMs, answer) => void nft.permit(elements, timeoutMs).then(answer),
    extend: ({ elements }, permit, timeoutMs, answer) =>
      void nft.extend(elements, permit, timeoutMs).then(answer),
  });
}

const extenders = [extenderOf("address"), extenderOf("vms")];
try {
  await nft.warmUp();
} catch (error) {
  // Nothing reaps the children of a thread that has ended.
  await nft.close();
  throw error;
}
followGrants(access, {
  name: "extension thread of failover-actuator",
  onGrant: (grant) => {
    for (const extender of extenders) extender.onGrant(grant);
  },
  onConnection: (isConnected) => parentPort?.postMessage(isConnected, []),
});
