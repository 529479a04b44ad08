/** The tests of replicated disks can see a missing flush only if the hosts' disks really lose their cache. */
import { describe, expect, it, onTestFinished } from "vitest";
import { IMAGE_DIRECTORY } from "../../src/emulated/image-disk.ts";
import { startSingleHost } from "../../src/emulated/single-host.ts";
import { ROOT } from "../stand-in-plan.ts";

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("an emulated host's disk for images", () => {
  it("has 1 TiB in sectors of 4 KiB, and a power cut loses exactly the write that was not flushed", async () => {
    const { host, stop } = await startSingleHost(ROOT, { imageDisk: 4096 });
    onTestFinished(stop);
    const file = `${IMAGE_DIRECTORY}/disk.raw`;
    const write = (byte: string, block: number, flags = "") =>
      `head -c 4096 /dev/zero | tr '\\0' ${byte} | dd of=${file} bs=4096 seek=${block} oflag=direct conv=notrunc${flags}`;
    // The kernel would otherwise empty the cache by itself after 30 s, and a flush of the system disk must not.
    await host.run(`echo 0 > /proc/sys/vm/dirty_writeback_centisecs
${write("o", 0)}; ${write("o", 1)}; sync
${write("a", 0, ",fsync")}; sync; ${write("b", 1)}
touch /root/other; sync /root/other`);
    await host.cutPower();
    await host.boot();
    expect(await host.run(`tr -s abo < ${file}`)).toBe("ao");
    const size = await host.run(`blockdev --getss --getsize64 "$(findmnt -no SOURCE ${IMAGE_DIRECTORY})"`);
    expect(size).toBe(`4096\n${1024 ** 4}\n`);
  });
});
