import type { SourceFiles, VmRecord } from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { DiskMoves } from "../../src/vm/migration/disk-moves.ts";

const VM = "stopped-move-test";

/** The source's last check before it copies a stopped VM that has no files. */
function check({ doubts = {}, snapshots = [] as string[], obstacles = [] as SourceFiles["obstacles"] }) {
  const record = { vm: VM, definition: "a", released: { to: null } } as VmRecord;
  const options = {
    files: { survey: () => ({ images: [], media: [], obstacles }) },
    hypervisor: { snapshots: () => [], isAbsent: () => true },
    definitions: { get: () => ({ xml: "", digest: "a", parsed: { uuid: "1" } }) },
    host: () => ({ vms: { [VM]: { record, instance: null } } }),
    examined: () => ({ ...record, ...doubts }),
    storedSnapshots: () => snapshots,
  };
  const moves = new DiskMoves(options as unknown as ConstructorParameters<typeof DiskMoves>[0]);
  return moves.checkDeparture(VM, { images: [], media: [] });
}

describe("the source of a stopped VM's move", () => {
  it("refuses it while an overlay may have newer data, because its backing file would be deleted", async () => {
    await expect(check({})).resolves.toBeUndefined();
    const doubts = { diskDoubts: { definition: "a", disks: [] } };
    await expect(check({ doubts })).rejects.toMatchObject({ code: "UNSAFE", hint: mentioning("vm start") });
  });

  it("refuses it for the snapshots that the cluster keeps", async () => {
    await expect(check({ snapshots: ["monday"] })).rejects.toThrow(mentioning("snapshots", "monday"));
  });

  it("says that a remedy for a running domain needs a start", async () => {
    await expect(check({ obstacles: [{ why: "it is odd", hint: "virsh blockcopy" }] })).rejects.toMatchObject(
      {
        hint: mentioning(`quorate vm start ${VM}`, "virsh blockcopy"),
      },
    );
  });
});
