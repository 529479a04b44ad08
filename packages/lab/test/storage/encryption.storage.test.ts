/** The encryption of replicated disks under faults, with Debian's own DRBD and IPsec. */
import { CLEAR_REPLICATION_MARKER, IPSEC_REQID } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import type { Member } from "./power-cuts/cores.ts";
import { PowerCutPair } from "./power-cuts/pair.ts";
import {
  connections,
  ENCRYPTED,
  IN_CLEAR,
  setEncryption,
  untilClear,
  untilOn,
  untilRequired,
  watchWrite,
  WIRE_DISKS,
} from "./power-cuts/wire.ts";

const BLOCK_ESP = "iptables-legacy -A INPUT -p esp -j DROP";
const UNBLOCK_ESP = "iptables-legacy -F";
const SPIS = "ip xfrm state list nokeys | grep -o 'spi 0x[0-9a-f]*'";
/** The first bytes of each packet of DRBD's handshake. */
const DRBD_MAGIC = Buffer.from("83740267", "hex");
const CLEAR_MARKER = `/run/quorate/${CLEAR_REPLICATION_MARKER}`;
/** What `quorate upgrade --back` asks of each host, and what it waits for before it installs 1.1.0. */
const ASK_FOR_CLEAR = `mkdir -p /run/quorate; touch -d '1 hour' ${CLEAR_MARKER}`;
const IS_IN_CLEAR = `! ip xfrm policy list | grep -q 'reqid ${IPSEC_REQID} '`;

async function started(isOn: boolean): Promise<PowerCutPair> {
  const pair = await PowerCutPair.boot(WIRE_DISKS);
  setEncryption(pair, { isOn });
  const packets = await pair.first.host.capture(() => pair.launch().then(() => pair.untilWhole()));
  expect(packets.includes(DRBD_MAGIC)).toBe(!isOn);
  await pair.start(pair.first);
  return pair;
}

function untilProblem({ cores }: PowerCutPair, member: Member): Promise<void> {
  return cores.until("a problem was reported", () => (member.problems?.length ?? 0) > 0);
}

// Debian builds User-Mode Linux only for x86.
describe.runIf(process.arch === "x64")("replicated disks", () => {
  it("stay connected in clear while ESP is blocked, change over once it passes, and go back when switched off", async () => {
    await using pair = await started(false);
    const { first, second, cores } = pair;
    await second.host.run(BLOCK_ESP);
    setEncryption(pair, { isOn: true });
    await untilProblem(pair, first);
    expect(first.problems).toMatchObject([
      { facts: { remedy: expect.stringContaining("Allow ESP") as string } },
    ]);
    expect(await watchWrite(pair)).toEqual(IN_CLEAR);

    pair.write({ pauseMs: 20 });
    await second.host.run(UNBLOCK_ESP);
    await untilRequired(pair);
    await cores.until("the problem had ended", () => first.problems?.length === 0);
    expect(await watchWrite(pair)).toEqual(ENCRYPTED);

    setEncryption(pair, { isOn: false });
    await untilClear(pair);
    expect(await watchWrite(pair)).toEqual(IN_CLEAR);
    await pair.checkCopies();
    expect(await connections(first)).toBe(1);
  });

  it("get new keys without a disconnect, and keep none for a removed host", async () => {
    await using pair = await started(true);
    const { first, cores } = pair;
    const old = (await first.host.run(SPIS)).trim();
    pair.write({ pauseMs: 20 });
    setEncryption(pair, { isOn: true, hostKey: "second" });
    await untilOn(pair, cores.members, `! ${SPIS} | grep -qF '${old}'`);
    await pair.checkCopies();
    expect(await watchWrite(pair)).toEqual(ENCRYPTED);
    expect(await connections(first)).toBe(1);

    setEncryption(pair, { isOn: true, hostKey: "second", removed: 2 });
    await untilOn(pair, [first], `! ${SPIS}`);
    expect(await watchWrite(pair)).toMatchObject({ isReadable: false, hasArrived: false });
  });

  it("send nothing in clear without keys beside a dead Quorate, and recover with it", async () => {
    await using pair = await started(true);
    const { cores } = pair;
    for (const member of cores.members) await cores.stop(member);
    for (const { host } of cores.members) await host.run("ip xfrm state flush");
    const seen = await watchWrite(pair, async () => {
      await untilOn(pair, [pair.first], "! drbdsetup events2 --now all | grep -q connection:Connected");
      await pair.launch();
      await pair.untilWhole();
    });
    expect(seen).toMatchObject({ isReadable: false });
    await pair.checkCopies();
    expect(await watchWrite(pair)).toEqual(ENCRYPTED);
  });

  it("wait after a blackout while ESP is blocked, instead of connecting in clear", async () => {
    await using pair = await started(true);
    const { first, second, cores } = pair;
    const packets = await first.host.capture(async () => {
      await Promise.all(
        cores.members.map((member) => member.host.cutPower().then(() => cores.forget(member))),
      );
      await Promise.all(cores.members.map(({ host }) => host.boot()));
      await second.host.run(BLOCK_ESP);
      first.use = "none";
      await pair.launch();
      await untilProblem(pair, first);
      expect(await connections(first)).toBe(0);
      await second.host.run(UNBLOCK_ESP);
      await pair.untilWhole();
    });
    expect(packets.includes(DRBD_MAGIC)).toBe(false);
    await pair.startAnywhere();
    await pair.checkCopies();
  });

  it("connect in clear to an older version, and change over when that is upgraded", async () => {
    await using pair = await PowerCutPair.boot({ ...WIRE_DISKS, versions: ["checkout", "1.1.0"] });
    setEncryption(pair, { isOn: true });
    await pair.launch();
    await pair.untilWhole();
    await pair.start(pair.first);
    expect(await watchWrite(pair)).toEqual(IN_CLEAR);
    await pair.cores.install(pair.second, "checkout");
    await untilRequired(pair);
    expect(await watchWrite(pair)).toEqual(ENCRYPTED);
    expect(await connections(pair.first)).toBe(1);
  });

  it("go back to 1.1.0 without a disconnect, fail over there, and are encrypted again by the next upgrade", async () => {
    await using pair = await started(true);
    const { first, second, cores } = pair;
    expect(await watchWrite(pair)).toEqual(ENCRYPTED);
    pair.write({ pauseMs: 20 });
    for (const { host } of cores.members) await host.run(ASK_FOR_CLEAR);
    await untilOn(pair, cores.members, IS_IN_CLEAR);
    for (const member of [second, first]) {
      await cores.install(member, "1.1.0");
      await pair.untilWhole();
      await pair.untilWritten(10);
    }
    expect(await watchWrite(pair)).toEqual(IN_CLEAR);
    expect(await connections(first)).toBe(1);

    // The host that boots has no keys, so a policy that was left on the other one would keep the copies apart.
    await pair.cut([first]);
    expect(pair.owner).toBe(second);
    await pair.checkCopies();

    for (const member of cores.members) {
      await member.host.run(`rm -f ${CLEAR_MARKER}`);
      await cores.install(member, "checkout");
    }
    await untilRequired(pair);
    await pair.checkCopies();
  });
});
