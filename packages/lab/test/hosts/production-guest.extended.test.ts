/** A large guest with systemd and PostgreSQL on Debian 13 hosts, which is busy, slow to shut down, or slow to start. */
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { z } from "zod";
import { Client } from "../../src/bench/twins/client.ts";
import { diskBytes, guestXml, installGuests, MANAGED, ROOT_DISK } from "../../src/bench/twins/guest.ts";
import { command, inNamespaces } from "../../src/command.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { LabProcess } from "../../src/watch/lab-process.ts";
import { startHosts, untilConverged } from "./stock-cluster.ts";

const POLL = { timeout: 900_000, interval: 2000 };
const LONG = { timeoutMs: POLL.timeout };
const VM = MANAGED.name;
const CONNECTION = `host=${MANAGED.address} user=postgres sslmode=disable gssencmode=disable`;
/** Such a guest's QEMU may take 132 s to start. It touches little of that memory, but a host must have room for it. */
const LARGE_MIB = 18 * 1024;
const SLOW_QEMU = `#!/bin/sh
case "$*" in *guest=${VM},*) sleep 120 ;; esac
exec /usr/bin/qemu-system-x86_64 "$@"
`;

const ExecSchema = z.object({ return: z.object({ pid: z.int() }) });
const ExitSchema = z.object({ return: z.object({ exitcode: z.int() }) });
const RunSchema = z.object({ maintenance: z.object({ state: z.string() }) });

let hosts: DebianHosts;
let client: Client;
let scratch: string;

describe.runIf(process.arch === "x64" && totalmem() > 20 * 2 ** 30)("a production guest", POLL, () => {
  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), "pgbench-"));
    hosts = await startHosts({ suite: "trixie", guests: 1, diskBytes: diskBytes() });
    await Promise.all([hosts.follow("install"), installGuests(hosts, [MANAGED])]);
    await run(`quorate up ${hosts.hosts.map(({ address }) => address).join(" ")} --token 3000 --yes`);
    await run("quorate vm define -", guestXml(MANAGED, 4096));
    client = new Client(hosts.network.clientPid(), MANAGED.address);
    await untilCommits();
  }, POLL.timeout);

  afterAll(async () => {
    await client?.[Symbol.asyncDispose]();
    await hosts?.stop();
    rmSync(scratch, { recursive: true });
  });

  it("goes through a rolling reboot under pgbench without a restart, a broken connection or a lost commit", async () => {
    // Debian has pgbench only in the server's package, which would start a server on this computer.
    const pgbench = join(scratch, "pgbench");
    await command(["debugfs", "-R", `dump /usr/lib/postgresql/15/bin/pgbench ${pgbench}`, ROOT_DISK]);
    chmodSync(pgbench, 0o755);
    const outside = (...argv: string[]) => inNamespaces(hosts.network.clientPid(), "network", argv);
    await command(outside(pgbench, "--initialize", CONNECTION), LONG);
    await inGuest("mount -t tmpfs -o size=3400M fill /mnt; ! yes > /mnt/fill");

    const bootIds = () =>
      Promise.all(hosts.hosts.map((host) => host.run("cat /proc/sys/kernel/random/boot_id")));
    const [boots, endWindow] = [await bootIds(), await client.observe()];
    const lines: string[] = [];
    const load = await LabProcess.start(
      hosts.network,
      outside("sh", "-c", 'exec "$@" 2>&1', "sh", pgbench, "-n", "-c4", "-R10", "-T900", "-P5", CONNECTION),
      { onLine: (line) => void lines.push(line) },
      /^progress/,
    );
    try {
      await run("quorate node reboot --all --yes --no-wait");
      expect(await vi.waitUntil(endOfReboot, POLL)).toBe("done");
      const before = lines.length;
      await expect.poll(() => lines.slice(before + 1).join(), POLL).toMatch(/s, [1-9][\d.]* tps|abort/);
    } finally {
      await load.stop();
    }
    const seen = await endWindow();
    print(`Longest wait for a commit: ${seen.waitMs.toFixed()} ms; pgbench's last ${lines.at(-1)}`);
    expect(seen).toMatchObject({ restarts: 0, reconnects: 0, lostRows: 0 });
    expect(lines.filter((line) => !/^pgbench \(|^progress: .* 0 failed/.test(line))).toEqual([]);
    expect((await bootIds()).filter((id) => boots.includes(id))).toEqual([]);
    await untilConverged(hosts.hosts);
  });

  it("may take three minutes to shut down", async () => {
    const { seconds, log } = await stopWith("sleep 180");
    expect(seconds).toBeGreaterThan(180);
    expect(log).not.toMatch(/VM_ENDED_HARD|HYPERVISOR_DOWN/);
  });

  it("is forced off after shutdown_grace if it hangs while it shuts down", async () => {
    await run(`quorate config set shutdown_grace=20000; quorate vm start ${VM}`);
    await untilCommits();
    const { seconds, log } = await stopWith("sleep infinity");
    expect(seconds).toBeGreaterThan(20);
    expect(log).toContain("VM_ENDED_HARD");
  });

  it("starts at the first attempt if it is large and its QEMU takes two minutes", async () => {
    const slow = "/usr/local/bin/slow-qemu";
    for (const host of hosts.hosts) await host.run(`cat > ${slow}; chmod 755 ${slow}`, { input: SLOW_QEMU });
    const xml = guestXml(MANAGED, LARGE_MIB).replace("<devices>", `<devices><emulator>${slow}</emulator>`);
    await run("quorate vm define -", xml);
    const { seconds, log } = await timed(`quorate vm start ${VM} --wait`);
    expect(seconds).toBeGreaterThan(120);
    expect(log).toContain("VM_STARTED");
    expect(log).not.toMatch(/FAILED|HYPERVISOR_DOWN/);
    await untilCommits();
  });
});

function run(script: string, input = ""): Promise<string> {
  return hosts.host(2).run(script, { ...LONG, input });
}

async function untilCommits(): Promise<void> {
  const startMs = performance.now();
  await vi.waitUntil(() => client.hasCommittedSince(startMs), POLL);
}

/** Runs a script as root through the guest agent. */
async function inGuest(script: string): Promise<void> {
  const lists = await Promise.all(hosts.hosts.map((host) => host.run("virsh list --name")));
  const host = hosts.hosts[lists.findIndex((list) => list.includes(VM))];
  const ask = async (execute: string, values: object): Promise<unknown> => {
    const input = JSON.stringify({ execute, arguments: values });
    return JSON.parse((await host?.run(`virsh qemu-agent-command ${VM} "$(cat)"`, { input })) ?? "");
  };
  const { pid } = ExecSchema.parse(await ask("guest-exec", { path: "/bin/sh", arg: ["-ec", script] })).return;
  const exit = await vi.waitFor(async () => ExitSchema.parse(await ask("guest-exec-status", { pid })), POLL);
  expect(exit.return.exitcode).toBe(0);
}

async function endOfReboot(): Promise<string | false> {
  for (const host of hosts.hosts) {
    const answer = await host.try("quorate status --json").catch(() => null);
    const state = RunSchema.safeParse(JSON.parse(answer?.stdout || "{}")).data?.maintenance.state;
    if (state !== undefined) return state !== "running" && state;
  }
  return false;
}

/** Stops the VM, whose shutdown must wait for this command. */
async function stopWith(stopCommand: string) {
  const properties = `-p RemainAfterExit=yes -p TimeoutStopSec=infinity -p 'ExecStop=/bin/${stopCommand}'`;
  // This guest has no logind, which `shutdown` needs, and nothing that ends its database's connections.
  await inGuest(`rm /sbin/shutdown; printf '#!/bin/sh\\nexec systemctl poweroff\\n' > /sbin/shutdown; chmod 755 /sbin/shutdown
    systemctl kill --signal=INT guest-database; systemd-run -p Type=oneshot ${properties} true`);
  return timed(`quorate vm stop ${VM} --wait`);
}

/** Returns how long the command took, and what the cluster has decided meanwhile. */
async function timed(script: string): Promise<{ seconds: number; log: string }> {
  const [startMs, since] = [performance.now(), new Date().toISOString()];
  const output = await run(script);
  const seconds = (performance.now() - startMs) / 1000;
  print(output);
  const logs = hosts.hosts.map((host) => host.run(`quorate log --json -n 1000 --since ${since}`));
  return { seconds, log: (await Promise.all(logs)).join("") };
}
