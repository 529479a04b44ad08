/** Compares the recovery of a host's VMs with `virsh create` of the same VMs, on the same host and as many at once. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { tinyDomainXml } from "../guest/guests.ts";
import { readVms } from "../guest/managed-vms.ts";
import { guestImageDirectory } from "../host.ts";
import { waitUntil } from "../processes.ts";
import type { Sample } from "./results.ts";
import type { VmBench } from "./vm-bench.ts";

const LIMIT_MS = 180_000;
const DIRECTORY = "/var/lib/quorate-guests";

export function takeRecovery(count: number) {
  const names = Array.from({ length: count }, (_, index) => `tiny${index + 1}`);
  return async (bench: VmBench, round: number): Promise<Sample> => {
    await bench.waitForFullView();
    // This host stays drained, so that all VMs go to the same one.
    const [spare = 0, ...others] = bench.ids;
    const [lost = 0, target = 0] = round % 2 === 0 ? others : others.toReversed();
    if (((await readVms(bench.lab, spare)) ?? []).length === 0) await setUp(bench, spare, names);
    const bareMs = await timeBare(bench, target, names);
    await bench.shell(spare, `quorate node drain ${target} && quorate vm start --all`);
    await untilAll(bench, spare, "running");
    await bench.shell(spare, `quorate node undrain ${target}`);
    const recoveryMs = await timeRecovery(bench, { lost, target }, names);
    await bench.shell(spare, "quorate vm stop --all");
    await untilAll(bench, spare, "stopped");
    await bench.lab.start(lost);
    const values = { recovery_ms: recoveryMs, bare_ms: bareMs, percent_of_bare: (100 * recoveryMs) / bareMs };
    return bench.sample(`${count} VMs from node-${lost} to node-${target}`, values);
  };
}

/** The VMs have no disk, so they can run anywhere, and no guest, so they are not given time to shut down. */
async function setUp(bench: VmBench, spare: number, names: readonly string[]) {
  const write = (name: string, index: number) => {
    const xml = tinyDomainXml(name, index).replace(/<disk .*<\/disk>/s, "");
    writeFileSync(join(guestImageDirectory(bench.lab.record()), `${name}.xml`), xml);
  };
  for (const [index, name] of names.entries()) {
    write(name, index);
    write(`bare-${name}`, 128 + index);
  }
  const edit = "s/^machines {/&\\nshutdown_grace: 0/; s/vcpu_percent: .*/vcpu_percent: 5000/";
  await bench.shell(
    spare,
    `quorate config show | sed '${edit}' > /tmp/new.conf && quorate config apply /tmp/new.conf &&
    quorate node drain ${spare} && quorate vm define --stopped ${DIRECTORY}/tiny*.xml`,
  );
}

async function timeBare(bench: VmBench, host: number, names: readonly string[]) {
  const each = (command: string) =>
    `printf 'bare-%s\\n' ${names.join(" ")} | xargs -P ${names.length} -I % ${command}`;
  // The first start after a boot is slower, and Quorate does not pay for that either.
  await bench.shell(host, `virsh -q create ${DIRECTORY}/bare-tiny1.xml && virsh -q destroy bare-tiny1`);
  const now = "date +%s%3N";
  const times = await bench.shell(
    host,
    `${now}; ${each(`virsh -q create ${DIRECTORY}/%.xml`)} >&2 && ${now}`,
  );
  await bench.shell(host, each("virsh -q destroy %"));
  const [fromMs = 0, toMs = 0] = times.trim().split("\n").map(Number);
  return toMs - fromMs;
}

/** Returns the time from the master's first order until the last VM runs with its network connected. */
async function timeRecovery(
  bench: VmBench,
  { lost, target }: { lost: number; target: number },
  names: string[],
) {
  const orderedMs: number[] = [];
  const reachableMs = new Map<unknown, number>();
  const end = bench.watchers.decisions.listen(({ host, code, facts, atMs }) => {
    if (code === "VM_PLACED") orderedMs.push(atMs);
    if (code === "VM_REACHABLE" && host === target) reachableMs.set(facts["vm"], atMs);
  });
  await bench.lab.kill(lost);
  const isDone = await waitUntil(() => reachableMs.size === names.length, LIMIT_MS).finally(end);
  if (!isDone) throw bench.error(`only ${reachableMs.size} of ${names.length} VMs run on node-${target}`);
  return Math.max(...reachableMs.values()) - Math.min(...orderedMs);
}

async function untilAll(bench: VmBench, spare: number, wanted: string): Promise<void> {
  const isDone = async () =>
    (await readVms(bench.lab, spare))?.every(({ state }) => state === wanted) === true;
  if (!(await waitUntil(isDone, LIMIT_MS, 1000))) throw bench.error(`not all VMs are ${wanted}`);
}
