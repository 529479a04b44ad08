/** The second host stops taking writes while the first has more to send than its socket holds. */
import { MIB, MINOR, PowerCutPair } from "./pair.ts";

/** It spares the guest's only numbered block, and ends when the first host has gone on alone. */
const LARGE_WRITE = `dd if=/dev/zero of=/dev/drbd${MINOR} bs=8M seek=1 count=1 oflag=direct`;

/** Returns which of DRBD's timeouts has ended the connection. It throws if a copy then lacks a write. */
export async function stallPeer(part: "network" | "disk"): Promise<"ping" | "write"> {
  await using pair = await PowerCutPair.boot({
    sizesMib: [16],
    strideBytes: 16 * MIB,
  });
  const { first, second } = pair;
  await pair.launch();
  await pair.untilWhole();
  await pair.start(first);
  pair.write({ pauseMs: 10 });
  await pair.untilWritten(5);
  const earlier = first.host.console.length;
  if (part === "network") {
    // In one script, so that the buffer is full before the first ping has timed out.
    await first.host.run(`ip link set vec0 down; ${LARGE_WRITE}; ip link set vec0 up`);
  } else {
    await second.host.run("fsfreeze --freeze /srv");
    await first.host.run(LARGE_WRITE);
    await second.host.run("fsfreeze --unfreeze /srv");
  }
  const isByPing = first.host.console.includes("PingAck did not arrive in time", earlier);
  await pair.untilWritten(5);
  await pair.checkCopies();
  return isByPing ? "ping" : "write";
}
