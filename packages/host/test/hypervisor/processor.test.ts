import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { guestFlagsDifference, processorDifference } from "@quorate/contracts";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { hostProcessor } from "../../src/index.ts";

async function processorOf(title: string, model: number, flags: string) {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const lines = [
    "vendor_id\t: GenuineIntel",
    "cpu family\t: 6",
    `model\t\t: ${model}`,
    `model name\t: ${title}`,
  ];
  writeFileSync(join(directory, "cpuinfo"), [...lines, `flags\t\t: ${flags}`, ""].join("\n"));
  return await hostProcessor(join(directory, "cpuinfo"));
}

it("accepts a processor that has the same design and lacks no feature", async () => {
  const own = await processorOf("Gold 6230", 85, "sse avx rtm");
  const fits = async (...other: Parameters<typeof processorOf>) =>
    processorDifference(own, await processorOf(...other)) === null;
  expect(await fits("Gold 6248", 85, "rtm avx sse md_clear")).toBe(true);
  expect(await fits("Gold 6230", 85, "sse avx")).toBe(false);
  expect(await fits("Gold 6330", 106, "sse avx rtm")).toBe(false);
});

it("accepts the same processor under Debian 13's kernel and with other firmware settings", async () => {
  const old = await processorOf("Gold 6230", 85, "sse avx invpcid_single ibpb_exit_to_user hwp intel_ppin");
  expect(processorDifference(old, await processorOf("Gold 6230", 85, "sse avx"))).toBeNull();
});

it("goes by libvirt's features where both hosts have them", async () => {
  const own = { ...(await processorOf("Gold 6230", 85, "sse vmx future")), guestFlags: "sse vmx" };
  const otherKernel = await processorOf("Gold 6230", 85, "sse vmx");
  expect(processorDifference(own, { ...otherKernel, guestFlags: "gds-no sse vmx" })).toBeNull();
  expect(processorDifference(own, otherKernel)).toContain("future");
  expect(processorDifference(own, { ...own, guestFlags: "sse" })).toContain("vmx");
  expect(processorDifference(own, { ...own, name: "Gold 6330", model: "another" })).not.toBeNull();
});

it("accepts an AMD host whose newer QEMU no longer lists the emulated arch-capabilities", () => {
  const amd = (guestFlags: string) => ({
    name: "EPYC",
    model: "AuthenticAMD 25 1",
    flags: "sse",
    guestFlags,
  });
  const old = amd(
    "arch-capabilities avx2 gds-no mds-no pschange-mc-no rdctl-no rfds-no skip-l1dfl-vmentry sse",
  );
  expect(processorDifference(old, amd("avx2 sse"))).toBeNull();
  expect(guestFlagsDifference(old.guestFlags, amd("avx2 sse"))).toBeNull();
  expect(processorDifference(old, amd("sse"))).toMatch(/features avx2$/);
  // A host that lists the register cannot provide the bits that it leaves out.
  expect(processorDifference(old, amd(old.guestFlags.replace(" rfds-no", "")))).toContain("rfds-no");
  const intel = { model: "GenuineIntel 6 85" };
  expect(processorDifference({ ...old, ...intel }, { ...amd("avx2 sse"), ...intel })).toContain("mds-no");
});

it("names a processor as 1.1.0 does, and compares by that name if nothing else is known", async () => {
  const own = await processorOf("Gold 6230", 85, "sse avx");
  expect(own.name).toBe("Gold 6230, features fc397b9e");
  expect(processorDifference(own, { name: own.name })).toBeNull();
  expect(processorDifference({ name: "Gold 6230, features 00000000" }, own)).not.toBeNull();
});
