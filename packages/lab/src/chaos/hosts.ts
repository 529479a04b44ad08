/** The lab's plan for each kind of host that faults need. */
import { existsSync } from "node:fs";
import { QuorateError } from "@quorate/contracts";
import { DEFAULT_TOPOLOGY } from "../configuration.ts";
import { type HostProgram, type LabPlan, quoratePlan } from "../plan.ts";
import type { HostKind } from "./fault.ts";

/** In the host: what the wall clock of our processes is ahead, e.g. `+1h`. Read anew every second. */
export const FAKETIME_FILE = "/etc/quorate/faketime";

const FAKETIME_LIBRARIES = ["x86_64", "aarch64"].map(
  (machine) => `/usr/lib/${machine}-linux-gnu/faketime/libfaketimeMT.so.1`,
);

/** Our helpers in Perl count by what select() leaves of a time, which the library doesn't say. */
const PERL_WITH_REAL_TIME = `set -e; printf '#!/bin/sh\\nunset LD_PRELOAD\\nexec %s "$@"\\n' /usr/bin/perl5.*.* > /etc/quorate/perl
chmod 755 /etc/quorate/perl; mount --bind /etc/quorate/perl /usr/bin/perl`;

export const STATE_DIRECTORY = "/var/lib/quorate";
/** A file in a state folder that is a file system of this host alone. */
export const OWN_DISK_MARK = "lost+found/own-disk";

const SMALL_DISK = `mount -t tmpfs -o size=64m,mode=0700 tmpfs ${STATE_DIRECTORY}`;

/** The loop device goes with the host's mounts. A host with guests has a /dev without any. */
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
    // A power cut would lose these disks: no fault on such hosts does that.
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
  // The wall clock alone: CLOCK_MONOTONIC stays the kernel's. nats-server asks the kernel past the library.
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
