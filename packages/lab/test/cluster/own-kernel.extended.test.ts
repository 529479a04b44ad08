import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { command } from "../../src/command.ts";
import { buildInitrd, KERNEL_FILE, kernelDirectory, requireGuestTools } from "../../src/guest/image.ts";
import { ROOT } from "../stand-in-plan.ts";

const INIT = `#!/bin/busybox sh
b=/bin/busybox
$b mount -t devtmpfs devtmpfs /dev
$b mount -t proc proc /proc
$b mount -t sysfs sysfs /sys
$b mkdir -p /run /tmp
$b mount -t tmpfs tmpfs /run
while read -r module; do $b insmod "/modules/$module.ko"; done < /modules/order
export PATH=/bin OVS_RUNDIR=/run
node /vlan.mjs
node /ports.mjs
node /watchdog.mjs first
node /watchdog.mjs second
echo "seen: over"
$b poweroff -f
`;

/** In dependency order. */
const MODULES = [
  ...["watchdog", "softdog"],
  ...["tls", "bonding", "veth", "llc", "stp", "bridge", "garp", "mrp", "8021q"],
  ...["libcrc32c", "nfnetlink", "nf_tables", "nft_fib", "nft_fib_ipv4", "nft_fib_ipv6"],
  ...["nft_meta_bridge", "nf_reject_ipv4", "nf_reject_ipv6", "nft_reject", "nft_reject_inet"],
  ...["nf_defrag_ipv4", "nf_defrag_ipv6", "nf_conntrack", "nf_nat", "nf_conncount", "nsh", "openvswitch"],
];

/** Prints the files that Quorate's Perl helpers load. */
const PERL_FILES = `use strict; use warnings; use Socket; use Errno; use Fcntl; require IO::Handle;
print join(" ", values %INC, @DynaLoader::dl_shared_objects)`;

const VLAN = [
  "a carrier on a bond's VLAN",
  "a neighbour",
  "an answer behind an open gate alone",
  "an answer when one card is out",
  "no carrier when both are",
  "a carrier on a bridge's VLAN",
  "none beside a guest alone",
];

const PORTS = [
  "an Open vSwitch port that is plugged in again, in its VLAN",
  "no frame in either direction unless its gate is open",
  "none after the lease has expired",
  "the same for the tap of the VM's next start",
  "a Linux bridge's port that is plugged in again, with its VLANs and its isolation",
];

const OPEN_VSWITCH = ["ovsdb-tool", "ovsdb-server", "ovs-vswitchd", "ovs-vsctl"];

let directory: string;

// The guests' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("a host with a kernel of its own", { timeout: 240_000 }, () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "quorate-own-kernel-"));
    requireGuestTools(ROOT);
    const scripts = await Promise.all(["vlan", "ports", "watchdog"].map((name) => bundled(name)));
    const perlFiles = (await command(["perl", "-e", PERL_FILES])).trim().split(" ");
    const initrd = await buildInitrd(ROOT, {
      init: Buffer.from(INIT),
      modules: MODULES,
      programs: [
        process.execPath,
        "wdctl",
        "sh",
        "ip",
        "nft",
        "nsenter",
        "perl",
        "ping",
        "bridge",
        "ss",
        ...OPEN_VSWITCH,
      ],
      files: [
        { path: "vswitch.ovsschema", content: readFileSync("/usr/share/openvswitch/vswitch.ovsschema") },
        ...scripts,
        ...perlFiles.map((path) => ({ path: path.slice(1), content: readFileSync(path) })),
      ],
    });
    writeFileSync(join(directory, "initrd"), initrd);
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it("holds an address on a bond's VLAN and a VM's Open vSwitch port, and is reset only once its watchdog is not fed", async () => {
    const options = ["-accel", "tcg", "-cpu", "max", "-m", "1024", "-nodefaults", "-display", "none"];
    const kernel = [
      "-kernel",
      join(kernelDirectory(ROOT), KERNEL_FILE),
      "-initrd",
      join(directory, "initrd"),
    ];
    const kernelArgs = "console=ttyS0 quiet panic=-1 mitigations=off no_timer_check";
    // With -no-reboot, a reset makes QEMU exit.
    const rest = ["-serial", "stdio", "-append", kernelArgs, "-no-reboot"];
    const guest = spawn("qemu-system-x86_64", [...options, ...kernel, ...rest]);
    let console = "";
    let fedAtMs = Number.POSITIVE_INFINITY;
    guest.stdout.setEncoding("utf8").on("data", (text: string) => {
      console += text;
      if (console.includes("seen: fed")) fedAtMs = Math.min(fedAtMs, performance.now());
    });
    guest.stderr.setEncoding("utf8").on("data", (text: string) => {
      console += text;
    });
    try {
      await once(guest, "exit");
    } finally {
      guest.kill("SIGKILL");
    }
    const unfedMs = performance.now() - fedAtMs;
    const output = console.split("\n").flatMap((line) => /seen: (.*?)\r?$/.exec(line)?.[1] ?? []);
    expect(output, console).toEqual([
      ...VLAN,
      ...PORTS,
      "proved",
      "refused",
      "outlives its process",
      "taken over",
      "fed",
    ]);
    expect(unfedMs).toBeGreaterThan(1000);
  });
});

async function bundled(name: string): Promise<{ path: string; content: Buffer }> {
  const path = `${name}.mjs`;
  const source = relative(directory, join(ROOT, `packages/host/test/${name}-guest.ts`));
  await command([
    "env",
    "-C",
    directory,
    process.execPath,
    join(ROOT, "deploy/build/bundle.ts"),
    source,
    path,
  ]);
  return { path, content: readFileSync(join(directory, "dist", path)) };
}
