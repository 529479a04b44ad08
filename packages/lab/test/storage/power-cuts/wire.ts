/** What somebody on the network sees of a pair, and what its kernels say about encryption. */
import { randomUUID } from "node:crypto";
import type { Member } from "./cores.ts";
import { ID, type PowerCutPair, RUN } from "./pair.ts";

/** Two numbered blocks are twice this far apart. */
const TEXT_AT = "bs=4096 seek=8 count=1";
export const WIRE_DISKS = { sizesMib: [4], strideBytes: 64 * 1024, sectorBytes: 512 } as const;

/** Writes a new text to the first host's disk. `meanwhile` runs once the write has begun. */
export async function watchWrite(
  { first, second }: PowerCutPair,
  meanwhile = async (): Promise<unknown> => null,
) {
  const text = randomUUID();
  const write = `yes ${text} | dd of=/dev/quorate/${ID}-0 ${TEXT_AT} iflag=fullblock oflag=direct conv=notrunc`;
  const packets = await first.host.capture(() => Promise.all([first.host.run(write), meanwhile()]));
  const stored = await second.host.run(`dd if=${RUN}/0.data ${TEXT_AT.replace("seek", "skip")} iflag=direct`);
  return {
    isReadable: packets.includes(text),
    hasArrived: stored.includes(text),
    wasCaptured: packets.length > 4096,
  };
}

export const IN_CLEAR = { isReadable: true, hasArrived: true, wasCaptured: true };
export const ENCRYPTED = { ...IN_CLEAR, isReadable: false };

/** Waits until the script succeeds on each of these hosts. */
export async function untilOn(pair: PowerCutPair, members: readonly Member[], script: string): Promise<void> {
  const loop = `until ${script}; do sleep 0.3; done`;
  const results = await Promise.all(members.map(({ host }) => host.try(loop, { timeoutMs: 90_000 })));
  if (results.some(({ code }) => code !== 0)) throw pair.cores.failure(`timed out before: ${script}`);
}

export function untilRequired(pair: PowerCutPair): Promise<void> {
  return untilOn(pair, pair.cores.members, "ip xfrm policy list dir in | grep -q 'sport 17400'");
}

export function untilClear(pair: PowerCutPair): Promise<void> {
  return untilOn(pair, pair.cores.members, '[ -z "$(ip xfrm policy list; ip xfrm state list nokeys)" ]');
}

export function setEncryption(
  { cores }: PowerCutPair,
  encryption: PowerCutPair["cores"]["encryption"],
): void {
  cores.encryption = encryption;
  cores.tell();
}

/** How often DRBD has connected since this host's boot. */
export async function connections({ host }: Member): Promise<number> {
  return Number(await host.run("dmesg | grep -c 'Handshake successful' || true"));
}
