import type { VmRules } from "@quorate/contracts";
import type { Bus } from "@quorate/runtime";
import { expect, it } from "vitest";
import { newCopy } from "../../src/vm/replication/new-copy.ts";

const NODES = [1, 2, 3, 4];

/** A host with a higher id has more free space. */
async function hostFor(rules: Omit<VmRules, "vm">, to?: number) {
  const request = async (_service: string, _verb: string, node: number) => ({
    lacks: [],
    isDirectory: true,
    freeBytes: node * 1024 ** 3,
  });
  const policy = { blocked: [], rules: [{ vm: "db", ...rules }] };
  const cluster = { nodes: NODES, policy, members: NODES };
  const wanted = { vm: "db", disks: [], from: { node: 1, paths: [] }, to };
  return (await newCopy({ request } as unknown as Bus, cluster, wanted)).node;
}

it("a second copy goes to a host that the VM may run on, and to one that it prefers first", async () => {
  expect(await hostFor({})).toBe(4);
  expect(await hostFor({ hosts: [1, 2, 3] })).toBe(3);
  expect(await hostFor({ prefer: [1, 2] })).toBe(2);
  await expect(hostFor({ hosts: [1, 2] }, 4)).rejects.toThrow("`hosts`");
});
