import { HostNames } from "@quorate/contracts";
import type { StorageLine, StorageList } from "@quorate/queries";
import { describe, expect, it } from "vitest";
import { storageListText } from "../src/commands/storage/list-text.ts";

const range = (count: number) => Array.from({ length: count }, (_, index) => index + 1);
const HOSTS = new HostNames(range(50).map((id) => ({ id, name: `kvm-rack-${id}` })));

function line(name: string, vms: string[], reach: Partial<StorageLine["reach"]>): StorageLine {
  const { no = [] } = reach ?? {};
  return {
    ...{ name, kind: "iscsi", fencing: "storage", probes: [name], vms },
    reach: { yes: [], partly: [], no: [], unknown: [], ...reach },
    failures: no.length === 0 ? [] : [{ probe: name, nodes: no, isGone: true, why: "Connection refused" }],
  };
}

function linesOf(storages: StorageLine[], isVerbose = false, more: Partial<StorageList> = {}): string[] {
  const list = { storages, silentHosts: [], olderHosts: [], unreadVms: [], ...more };
  return storageListText(list, HOSTS, isVerbose).trimEnd().split("\n");
}

describe("the text of storage list", () => {
  const vms = range(2000).map((index) => `customer-${index}`);

  it.each([false, true])("fits 50 hosts and 2,000 VMs into 100 columns (verbose: %s)", (isVerbose) => {
    const hosts = range(50);
    const reach = { yes: hosts.slice(0, 20), partly: [21], no: hosts.slice(21, 48), unknown: [49, 50] };
    const long = "10.0.9.1:3260/iqn.1992-08.com.example:sn.0123456789abcdef0123456789abcdef:vs.3";
    const lines = linesOf(
      [line(long, vms, reach), line("10.0.9.2:10809", ["x".repeat(63)], reach)],
      isVerbose,
      {
        silentHosts: [49, 50],
      },
    );
    expect(lines.filter(({ length }) => length > 100)).toEqual([]);
    expect(lines).toContain(long);
    expect(lines.join().includes("customer-2000")).toBe(isVerbose);
  });

  it("has one note for many storages that fail alike, and one for a dead host", () => {
    const reach = { yes: [1], no: [2], unknown: [3] };
    const storages = vms.map((vm, index) => line(`10.0.9.1:${10_000 + index}`, [vm], reach));
    const lines = linesOf(storages, false, { silentHosts: [3] });
    const notes = lines.slice(lines.indexOf("") + 1).filter((each) => !each.startsWith(" "));
    expect(notes.map((note) => note.match(/kvm-rack-\d/g))).toEqual([["kvm-rack-2"], ["kvm-rack-3"]]);
  });
});
