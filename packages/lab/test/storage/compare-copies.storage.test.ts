/** The comparison and the repair of two copies, with Debian's own DRBD and under a guest that writes. */
import { describe, expect, it } from "vitest";
import type { Member } from "./power-cuts/cores.ts";
import { MIB, PowerCutPair, RUN } from "./power-cuts/pair.ts";

const BLOCK = 4096;
/** The guest writes only the first block of each stride. */
const STRIDE = 64 * 1024;
const SAVED = "/srv/saved";

/** Gives an order to verification-guest.ts. */
async function order({ host }: Member, body: object): Promise<unknown> {
  const script = "bash -c 'exec 3<>/dev/tcp/127.0.0.1/17399; cat >&3; cat <&3'";
  return JSON.parse(await host.run(script, { input: `${JSON.stringify(body)}\n` }));
}

function damage({ host }: Member, volume: number, offset: number, bytes: number): Promise<string> {
  const range = `bs=${bytes} count=1 seek=${offset} iflag=fullblock oflag=direct,seek_bytes`;
  return host.run(`yes damaged | dd of=${RUN}/${volume}.data ${range} conv=fsync status=none`);
}

// Debian builds User-Mode Linux only for x86.
describe.runIf(process.arch === "x64")("two copies", () => {
  it("are compared and repaired without losing a write of the guest", async () => {
    await using pair = await PowerCutPair.boot({ sizesMib: [4, 2], strideBytes: STRIDE });
    const { first, second } = pair;
    await pair.launch();
    await pair.untilWhole();
    await pair.start(first);
    pair.write({ pauseMs: 20 });
    await pair.untilWritten(10);
    await damage(second, 0, STRIDE + BLOCK, 2 * BLOCK);
    await damage(second, 1, 2 * MIB - BLOCK, BLOCK);
    const spans = [
      { volume: 0, offset: STRIDE + BLOCK, bytes: 2 * BLOCK },
      { volume: 1, offset: 2 * MIB - BLOCK, bytes: BLOCK },
    ];
    const found = { comparedBytes: 6 * MIB, differingBytes: 3 * BLOCK, spans };
    expect(await order(first, { kind: "repair", directory: SAVED })).toEqual({
      failure: expect.stringContaining("the VM runs on it") as unknown,
    });
    expect(await order(second, { kind: "repair", directory: SAVED })).toMatchObject(found);
    expect(await second.host.run(`cd ${SAVED}; wc -c vd*; head -c 7 vdb-*`)).toMatch(
      /8192 vda-69632\n +4096 vdb-2093056\n.*\ndamaged$/,
    );
    await pair.untilWritten(10);
    await pair.checkCopies();
    // The repair is on the disk, and not only in its cache.
    await pair.cut([second]);
    await pair.untilWhole();
    expect(await order(first, { kind: "compare" })).toMatchObject({ differingBytes: 0, busyBytes: 0 });
  });
});
