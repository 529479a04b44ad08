import { spawn } from "node:child_process";
import { once } from "node:events";
import { buffer } from "node:stream/consumers";
import { DIE_WITH_PARENT } from "./command.ts";

/** The length of a capture without packets. */
export const PCAP_HEADER_BYTES = 24;
/** A filter for the packets of replicated disks that have data. */
export const REPLICATION_IN_CLEAR = "tcp portrange 17400-18399 and greater 100";

/** Returns the packets that pass a port of a bed's switch during `work`, in tcpdump's format. `inBed` enters the bed. */
export async function capturePackets(
  inBed: readonly string[],
  port: string,
  work: () => Promise<unknown>,
  filter = "",
): Promise<Buffer> {
  const tcpdump = [
    "tcpdump",
    "--immediate-mode",
    "-U",
    "-B",
    "65536",
    "-Z",
    "root",
    "-i",
    port,
    "-w",
    "-",
    filter,
  ];
  const [file = "", ...rest] = [...DIE_WITH_PARENT, ...inBed, ...tcpdump];
  const child = spawn(file, rest, { stdio: ["ignore", "pipe", "pipe"] });
  const packets = buffer(child.stdout);
  // It says when it listens.
  await once(child.stderr, "data");
  await work().finally(() => child.kill("SIGINT"));
  return packets;
}
