/** Compares a guest's silence in `quorate vm move` with that in a bare `virsh migrate`, each with its defaults. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { domainXml, type Guest, guestOf, STORAGE_ADDRESS } from "../guest/guests.ts";
import { readVms } from "../guest/managed-vms.ts";
import { guestImageDirectory } from "../host.ts";
import type { Sample } from "./results.ts";
import type { VmBench } from "./vm-bench.ts";

const DIRECTORY = "/var/lib/quorate-guests";
const [MANAGED, TWIN] = [guestOf(1), guestOf(2)];
/** Such memory has small pages, which take longest to free, and the host can write to it. */
const SHARED = "<memoryBacking><source type='memfd'/><access mode='shared'/></memoryBacking>";
const USED_MIB = 96;

/**
 * The rest of the memory is a DIMM, which the guest leaves alone. So it needs no workaround of guest-emulator.sh, with
 * which QEMU would pause the guest for half a second for each GiB.
 */
function withMemory(xml: string, memoryMib: number): string {
  const dimm = `<memory model='dimm'><target><size unit='MiB'>${memoryMib - USED_MIB}</size><node>0</node></target></memory>`;
  return xml
    .replace(
      />\d+<\/memory>/,
      `>${memoryMib}</memory><maxMemory slots='1' unit='MiB'>${2 * memoryMib}</maxMemory>${SHARED}`,
    )
    .replace("</cpu>", `<numa><cell cpus='0' memory='${USED_MIB}' unit='MiB'/></numa></cpu>`)
    .replace("<cmdline>", "<cmdline>acpi_no_memhotplug ")
    .replace("</devices>", `${dimm}</devices>`);
}

/** The two guests run in turn, so that the computer needs memory for only one migration. */
export function takeMove(memoryMib: number) {
  return async (bench: VmBench, round: number): Promise<Sample> => {
    const master = await bench.master();
    const addressOf = async (host: number) => (await bench.shell(host, "hostname -I")).split(" ")[0] ?? "";
    const define = (guest: Guest, server: string) => {
      const xml = withMemory(domainXml(guest), memoryMib).replace(STORAGE_ADDRESS, server);
      writeFileSync(join(guestImageDirectory(bench.lab.record()), `${guest.name}.xml`), xml);
      return `${DIRECTORY}/${guest.name}.xml`;
    };

    if (((await readVms(bench.lab, master)) ?? []).length === 0)
      await bench.shell(master, `quorate vm define --stopped ${define(MANAGED, STORAGE_ADDRESS)}`);
    await bench.shell(master, `quorate vm start ${MANAGED.name} --wait`);
    const from = (await readVms(bench.lab, master))?.[0]?.node ?? 0;
    const others = bench.othersOf(from);
    const [to = 0, watcher = 0] = round % 2 === 0 ? others : others.toReversed();
    await bench.shell(from, fillScript(MANAGED, memoryMib));
    const gapMs = await silenceDuring(bench, watcher, MANAGED, () => bench.move(master, MANAGED.name, to));
    await bench.shell(master, `quorate vm stop ${MANAGED.name} --wait`);

    // The gates keep unmanaged domains from the cluster's storage.
    const nbd = `qemu-nbd --fork --pid-file /tmp/twin.pid --persistent --shared=0 -f raw -x ${TWIN.name} -p ${TWIN.diskPort}`;
    await bench.shell(watcher, `truncate -s 64M /tmp/twin.raw && ${nbd} /tmp/twin.raw >/dev/null 2>&1`);
    await bench.shell(from, `virsh -q create ${define(TWIN, await addressOf(watcher))}`);
    await bench.shell(from, fillScript(TWIN, memoryMib));
    const migrate = `virsh -q migrate --live --p2p ${TWIN.name} qemu+tcp://${await addressOf(to)}/system`;
    const bareMs = await silenceDuring(bench, watcher, TWIN, () => bench.shell(from, migrate));
    await bench.shell(to, `virsh -q destroy ${TWIN.name}`);
    await bench.shell(watcher, 'kill "$(cat /tmp/twin.pid)" && rm /tmp/twin.raw');

    const values = { gap_ms: gapMs, bare_ms: bareMs, percent_of_bare: (100 * gapMs) / bareMs };
    return bench.sample(`from node-${from} to node-${to}`, values);
  };
}

/** Fills the DIMM, because QEMU does not copy pages of zeros. */
function fillScript({ name }: Guest, memoryMib: number): string {
  const files = `"/proc/$(cat /run/libvirt/qemu/${name}.pid)/fd"`;
  const dimm = `"$(find -L ${files} -maxdepth 1 -size ${memoryMib - USED_MIB}M)"`;
  return `yes | dd of=${dimm} bs=1M count=${memoryMib - USED_MIB} iflag=fullblock conv=notrunc,nocreat status=none`;
}

/** Returns the longest time without an answer to a ping, which is sent every 10 ms. Throws if the guest was restarted. */
async function silenceDuring(
  bench: VmBench,
  host: number,
  { address }: Guest,
  migrate: () => Promise<unknown>,
) {
  const ask = `curl -fsS -m 2 --retry 60 --retry-delay 1 --retry-all-errors http://${address}/`;
  const runOf = async () => /"run":"[^"]*"/.exec(await bench.shell(host, ask))?.[0];
  const run = await runOf();
  await bench.shell(host, `ping -D -i 0.01 -w 170 ${address} >/tmp/pings 2>&1 & echo $! >/tmp/ping.pid`);
  await migrate();
  if (run === undefined || (await runOf()) !== run) throw bench.error(`the guest ${address} was restarted`);
  const pings = await bench.shell(
    host,
    `ping -c 1 ${address} >&2; kill -INT "$(cat /tmp/ping.pid)"; cat /tmp/pings`,
  );
  const times = [...pings.matchAll(/^\[([\d.]+)\] \d+ bytes from/gm)].map(
    ([, seconds]) => Number(seconds) * 1000,
  );
  return Math.max(...times.map((atMs, index) => atMs - (times[index - 1] ?? atMs)));
}
