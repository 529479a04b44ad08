/** The encryption of replicated disks, with Debian's own DRBD and IPsec. This is the short part. */
import { describe, expect, it } from "vitest";
import { PowerCutPair } from "./power-cuts/pair.ts";
import {
  connections,
  ENCRYPTED,
  IN_CLEAR,
  setEncryption,
  untilRequired,
  watchWrite,
  WIRE_DISKS,
} from "./power-cuts/wire.ts";

// Debian builds User-Mode Linux only for x86.
describe.runIf(process.arch === "x64")("a pair that has replicated in clear", () => {
  it("changes over without a disconnect while its guest writes, and a capture then shows no write", async () => {
    await using pair = await PowerCutPair.boot(WIRE_DISKS);
    await pair.launch();
    await pair.untilWhole();
    await pair.start(pair.first);
    expect(await watchWrite(pair)).toEqual(IN_CLEAR);
    pair.write({ pauseMs: 20 });
    setEncryption(pair, { isOn: true });
    await untilRequired(pair);
    await pair.checkCopies();
    expect(await watchWrite(pair)).toEqual(ENCRYPTED);
    expect(await connections(pair.first)).toBe(1);
  });
});
