/** The commands find and repair a hole in a copy of a replicated VM. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { z } from "zod";
import { formCluster, installPackage, recentLogs } from "../../src/emulated/cluster.ts";
import { type EmulatedHost, LIMIT_MS } from "../../src/emulated/emulated-host.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { StorageBed } from "../../src/emulated/storage-bed.ts";
import { REPLICATED } from "../../src/emulated/storage-kinds.ts";
import { WriterVm } from "../../src/emulated/writer-vm.ts";
import { poll } from "../../src/processes.ts";
import { ROOT } from "../stand-in-plan.ts";

const MIB = 1024 ** 2;
/** The guest never writes there. */
const HOLE = 14 * MIB;
const BLOCKS = `bs=4096 count=2 conv=notrunc,fsync status=none`;

const VmListSchema = z.object({
  machines: z.array(z.object({ replication: z.object({ verification: z.unknown().optional() }).optional() })),
});

let bed: StorageBed;
let vm: WriterVm;
let owner: EmulatedHost;
let second: EmulatedHost;

const plant = (host: EmulatedHost) =>
  host.run(`yes damaged | dd of=${REPLICATED.image.path} seek=${HOLE / 4096} iflag=fullblock ${BLOCKS}`);

async function untilVerification(host: EmulatedHost, wanted: object): Promise<void> {
  let last: unknown;
  const check = async () => {
    const { code, stdout } = await host.try("quorate vm list --json");
    last = code === 0 ? VmListSchema.parse(JSON.parse(stdout)).machines[0]?.replication?.verification : null;
    return expect.objectContaining(wanted).asymmetricMatch(last) ? true : null;
  };
  await poll(check, LIMIT_MS, 3000);
  expect(last).toMatchObject(wanted);
}

async function run(host: EmulatedHost, command: string) {
  const { code, stdout, stderr } = await host.try(command);
  print(`${host.name}$ ${command}\n${stdout}${stderr}`);
  return { code, text: stdout + stderr };
}

// The hosts' kernel is Debian's for x86-64.
describe.runIf(process.arch === "x64")("the copies of a replicated disk", () => {
  beforeAll(async () => {
    bed = await StorageBed.build(ROOT);
    [owner, second] = bed.hosts;
    await Promise.all(
      bed.hosts.map(async (host) => {
        await host.boot();
        await installPackage(host);
      }),
    );
    await formCluster(bed);
    print("The hosts form a cluster.");
    vm = new WriterVm(bed, { ...REPLICATED, diskBytes: 16 * MIB }, { hasAppArmor: false });
    await vm.start(owner);
    await plant(second);
    print("The VM is replicated.");
  });
  afterAll(() => bed?.[Symbol.asyncDispose]());
  beforeEach(({ onTestFailed }) => onTestFailed(async () => print(await recentLogs(bed))));

  it("are compared, and the remedy for their difference works as printed", async () => {
    expect(await run(second, `quorate vm verify ${vm.name}`)).toMatchObject({ code: 1 });
    await untilVerification(second, { state: "different", differingBytes: 8192 });
    const { text } = await run(second, "quorate status");
    const remedy = `quorate vm repair ${vm.name} --keep ${owner.id}`;
    expect(text).toContain(remedy);
    expect((await run(owner, `${remedy} --yes`)).code).toBe(0);
    expect(await second.run(`head -c 7 /var/lib/libvirt/images/*-overwritten-*/vda-${HOLE}`)).toBe("damaged");
    expect((await run(second, `quorate vm verify ${vm.name}`)).code).toBe(0);
    expect(await vm.untilWrites(owner, Date.now())).toMatchObject({ run: 1 });
    expect(await vm.check()).toEqual({ lost: [], late: [] });
  });

  it("are overwritten on the VM's own host only while it is stopped", async () => {
    await plant(owner);
    expect(await run(owner, `quorate vm verify ${vm.name}`)).toMatchObject({ code: 1 });
    const repair = `quorate vm repair ${vm.name} --keep ${second.id} --yes`;
    expect((await run(second, repair)).text).toContain("the VM runs on it");
    await owner.run(`quorate vm stop ${vm.name} && until ! grep -q Primary /proc/drbd; do sleep 1; done`);
    expect((await run(second, repair)).code).toBe(0);
    const sums = await Promise.all(bed.hosts.map((host) => host.run(`cksum < ${REPLICATED.image.path}`)));
    expect(sums[0]).toBe(sums[1]);
  });
});
