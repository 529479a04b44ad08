/** Captures frames on the lab's switch with tcpdump, with kernel timestamps. */
import { inNamespaces } from "../command.ts";
import { STORAGE_ADDRESS } from "../guest/guests.ts";
import { LabProcess, type Reader } from "./lab-process.ts";
import type { ObservedNetwork } from "./observed-network.ts";

/** A filter for TCP segments to the storage host that carry payload (requests or data), which excludes bare ACKs. */
export const STORAGE_PAYLOAD = `dst host ${STORAGE_ADDRESS} and tcp and (ip[2:2] - ((ip[0] & 0xf) << 2) - ((tcp[12] & 0xf0) >> 2)) != 0`;

/**
 * Captures one direction of a switch port ("any" for all ports), and resolves when the capture runs. A line reader gets
 * text lines that begin with the wall-clock time in seconds; a data reader gets a pcap stream.
 */
export function startCapture(
  lab: ObservedNetwork,
  { port, direction, filter }: { port: string; direction: "in" | "out"; filter: string },
  reader: Reader,
): Promise<LabProcess> {
  const format = "onData" in reader ? ["-U", "-w", "-"] : ["-q", "-tt", "-l"];
  const argv = ["tcpdump", "-i", port, "-Q", direction, "-n", "-s", "200", "-B", "8192", "-Z", "root"];
  argv.push("--immediate-mode", ...format, filter);
  return LabProcess.start(lab, inNamespaces(lab.switchPid(), "network", argv), reader, /listening on/);
}
