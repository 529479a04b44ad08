/** Builds the lab plan for each kind of host that faults need. */
import { existsSync } from "node:fs";
import { QuorateError } from "@quorate/contracts";
import { DEFAULT_TOPOLOGY } from "../configuration.ts";
import { type HostProgram, type LabPlan, quoratePlan } from "../plan.ts";
import type { HostKind } from "./fault.ts";

/**
 * The file on the host that holds the wall-clock offset of Quorate's processes, e.g. `+1h`. libfaketime rereads it
 * every second.
 */
export const FAKETIME_FILE = "/etc/quorate/faketime";

const FAKETIME_LIBRARIES = ["x86_64", "aarch64"].map(
  (arch) => `/usr/lib/${arch}-linux-gnu/faketime/libfaketimeMT.so.1`,
);

/**
 * Runs Perl without libfaketime. Quorate's Perl helpers rely on the remaining time that select() returns, which the
 * library does not report.
 */
const PERL_WITH_REAL_TIME = `set -e; printf '#!/bin/sh\\nunset LD_PRELOAD\\nexec %s "$@"\\n' /usr/bin/perl5.*.* > /etc/quorate/perl
chmod 755 /etc/quorate/perl; mount --bind /etc/quorate/perl /usr/bin/perl`;

export const STATE_DIRECTORY = "/var/lib/quorate";
/** A marker file which shows that the state directory is a file system private to this host. */
export const OWN_DISK_MARK = "lost+found/own-disk";

const SMALL_DISK = `mount -t tmpfs -o size=64m,mode=0700 tmpfs ${STATE_DIRECTORY}`;

/**
 * The loop device is released with the host's mounts. A host with guests has no loop devices in /dev, so it mounts
 * devtmpfs temporarily.
 */
const OWN_DISK = `mount -t tmpfs tmpfs ${STATE_DIRECTORY}; mkfs.ext4 -q ${STATE_DIRECTORY}/image 128M
lent=; test -e /dev/loop-control || { mount -t devtmpfs devtmpfs /dev; lent=yes; }
mount -o loop ${STATE_DIRECTORY}/image ${STATE_DIRECTORY}
test -z "$lent" || umount /dev
chmod 700 ${STATE_DIRECTORY}; touch ${STATE_DIRECTORY}/${OWN_DISK_MARK}`;

export function planOf(kind: HostKind, root: string, name: string, guests: number): LabPlan {
  const rings = kind === "plain" ? 1 : 2;
  const plan = quoratePlan(root, name, { ...DEFAULT_TOPOLOGY, rings, guests, ipv6: kind === "dual-stack" });
  for (const { program } of plan.hosts) {
    if (kind === "faketime") fakeTime(program);
    // These disks would not survive a power cut, so no fault on such hosts cuts the power.
    if (kind === "own-disk") program.prepare.unshift(["sh", "-ec", OWN_DISK]);
    if (kind === "small-disk") program.prepare.unshift(["sh", "-ec", SMALL_DISK]);
  }
  return plan;
}

function fakeTime({ prepare, run }: HostProgram): void {
  const library = FAKETIME_LIBRARIES.find((path) => existsSync(path));
  if (library === undefined) {
    throw new QuorateError(
      "TOOL_MISSING",
      "libfaketime is not installed: no process's wall clock can be stepped alone.",
      "Run: npm run setup, or: apt-get install libfaketime",
    );
  }
  prepare.unshift(["sh", "-c", `echo '+0' > ${FAKETIME_FILE}; ${PERL_WITH_REAL_TIME}`]);
  // Only the wall clock is faked, not CLOCK_MONOTONIC. nats-server bypasses the library and sees the real time.
  run.unshift(
    "env",
    `LD_PRELOAD=${library}`,
    `FAKETIME_TIMESTAMP_FILE=${FAKETIME_FILE}`,
    "FAKETIME_CACHE_DURATION=1",
    "FAKETIME_DONT_FAKE_MONOTONIC=1",
    "DONT_FAKE_MONOTONIC=1",
    "FAKETIME_DONT_RESET=1",
  );
}
