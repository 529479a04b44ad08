import { setImmediate } from "node:timers/promises";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it } from "vitest";
import { Migrations, type MigrationsOptions } from "../../src/vm/migration/migrations.ts";

const [HERE, THERE, BACK] = [1, 2, 3].map((number) => ({ term: 1, number })) as [Name, Name, Name];
const STEP = { kind: "migrate-instance", vm: "vm1", placement: HERE, to: 8, target: THERE } as const;
const ON_CEPH = "<domain><devices><disk><source protocol='rbd' name='vms/vm1'/></disk></devices></domain>";
type Name = { term: number; number: number };

/** libvirt confirms each migration at once, and the source's QEMU exits when the test says so. */
function source({ xml = "<domain/>", closes = false, result = "completed" } = {}) {
  const exit = Promise.withResolvers<void>();
  const state = { placement: HERE, leaves: 0 };
  const options = {
    runDir: temporaryDirectory(),
    hypervisor: {
      migrate(_vm: string, { onConfirmed, onClosed }: { onConfirmed(): void; onClosed(): void }) {
        onConfirmed();
        if (closes) onClosed();
        return exit.promise;
      },
      inheritMigration: async () => result,
    },
    storage: { leave: async () => void (state.leaves += 1) },
    definitions: { peek: () => ({ xml, parsed: { disks: [] } }) },
    processors: { checkDeparture: async () => {} },
    tunnels: { open: async () => ({ path: "/tunnel", relay: null, port: 1, close: async () => {} }) },
    addressOf: () => "there",
    reportOf: () => undefined,
    recordOf: () => ({ placement: state.placement }),
    bandwidthMibPerS: () => undefined,
    isEncrypted: () => false,
    numberToAwait: () => undefined,
  };
  return {
    state,
    exit: exit.resolve,
    incarnation: () => new Migrations(options as unknown as MigrationsOptions),
  };
}

it.each([
  ["NBD, NFS or a SAN", {}, 1],
  ["Ceph that has closed its image", { xml: ON_CEPH, closes: true }, 1],
  ["Ceph that may still have its lock", { xml: ON_CEPH }, 0],
])(
  "a source on %s leaves its storage once, before QEMU's exit if it can",
  async (_, kind, leavesBeforeExit) => {
    const { state, exit, incarnation } = source(kind);
    const sent = incarnation().send(STEP);
    await setImmediate();
    const before = state.leaves;
    exit();
    await sent;
    expect([before, state.leaves]).toEqual([leavesBeforeExit, 1]);
  },
);

it.each([
  ["a completed migration", "completed", HERE, { inherited: [1, 1], leaves: 2 }],
  ["a failed one only once", "failed", HERE, { inherited: [1, 0], leaves: 0 }],
  ["nothing if the VM has come back", "completed", BACK, { inherited: [0, 0], leaves: 0 }],
])("the next two incarnations inherit %s", async (_, result, placement, expected) => {
  const { state, exit, incarnation } = source({ result });
  exit();
  await incarnation().send(STEP);
  Object.assign(state, { placement, leaves: 0 });
  const inherited = [(await incarnation().inherited()).length, (await incarnation().inherited()).length];
  expect({ inherited, leaves: state.leaves }).toEqual(expected);
});
