import { readdirSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { configFor, definitionOf, uuidOf, VmSite } from "./support/vm-site.ts";

let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

/**
 * Sends all definitions to node 2 at once. Node 4 plays the master's config-distributor. It answers the first commit
 * with a conflict once all have arrived, so that the next attempt finds them waiting. `refuse` may fail a commit.
 */
async function defineAtOnce(
  xmls: readonly string[],
  refuse = (_names: string[]): Error | "conflict" | null => null,
) {
  const config = configFor([2, 4]);
  const [host, master] = [await site.host(2, config), await site.host(4, config)];
  const commits: string[][] = [];
  const files = () =>
    readdirSync(join(host.stateDir, "machines/definitions")).filter((name) => name.endsWith(".xml"));
  const uuids = new Set<string | undefined>();
  let hasHeld = false;
  master.commitRecords = async ({ writes, texts }) => {
    if (!hasHeld) {
      await until("all definitions are staged", () => files().length === xmls.length);
      hasHeld = true;
      return { isConflict: true };
    }
    const names = writes.flatMap(({ key }) => /^vm\/(.*)/.exec(key)?.[1] ?? []);
    const error = refuse(names);
    if (error === "conflict") return { isConflict: true };
    if (error !== null) throw error;
    if (site.records.commit({ writes, texts }).isConflict) return { isConflict: true };
    commits.push(names);
    for (const text of texts) uuids.add(/<uuid>[^<]*/.exec(text)?.[0]);
    return { isConflict: false };
  };
  await master.bus.request("config-distributor", "records-read", 4, { since: null }, 20_000);
  host.answerStatus({ term: 1, number: 1, leader: 4, members: [2, 4], fenced: [], out: false });
  const results = await Promise.allSettled(xmls.map((xml) => host.define("", 0, xml)));
  const errors = results.flatMap((result): unknown[] =>
    result.status === "rejected" ? [result.reason] : [],
  );
  return { commits, errors, files: files(), uuids };
}

const withMac = (xml: string) => xml.replace("<source bridge", "<mac address='52:54:00:00:00:01'/>$&");
const onDiskOfVm1 = (index: number) =>
  definitionOf(`vm${index}`, index).replace(`name='vm${index}'`, "name='vm1'");

it("definitions that wait together share commits, and one of each pair that clashes is refused", async () => {
  const onBase = (index: number) =>
    definitionOf(`vm${index}`, index)
      .replace("type='network'", "type='file'")
      .replace(`name='vm${index}'`, "name='base'")
      .replace(
        /<source.*<.source>/s,
        `<source file='/top${index}'/><backingStore type='network'>$&</backingStore>`,
      );
  const clones = Array.from({ length: 10 }, (_, index) => onBase(10 + index));
  const { commits, errors, files } = await defineAtOnce([
    definitionOf("vm1", 1),
    onDiskOfVm1(2),
    definitionOf("vm3", 3),
    definitionOf("vm4", 3),
    withMac(definitionOf("vm5", 5)),
    withMac(definitionOf("vm6", 6)),
    ...clones,
  ]);
  expect(errors).toHaveLength(3);
  for (const shared of ["nbd:vm1", uuidOf(3), "52:54:00:00:00:01"])
    expect(errors).toContainEqual(
      expect.objectContaining({ code: "MACHINE_EXISTS", message: mentioning(shared) }),
    );
  expect([commits.flat().length, files.length]).toEqual([13, 13]);
  expect(commits.length).toBeLessThan(clones.length / 2);
});

it("a definition is not refused for a clash with one whose commit fails", async () => {
  let failed: string[] | undefined;
  const { commits, errors, files } = await defineAtOnce([definitionOf("vm1", 1), onDiskOfVm1(2)], (names) => {
    if (failed !== undefined) return null;
    failed = names;
    return new QuorateError("NOT_QUORATE", "Nothing was changed.", "");
  });
  expect(errors).toMatchObject([{ code: "NOT_QUORATE" }]);
  expect([failed ?? [], ...commits].flat().toSorted()).toEqual(["vm1", "vm2"]);
  expect(files).toHaveLength(1);
});

it("batches shrink until they get in between other hosts' commits", async () => {
  const xmls = Array.from({ length: 12 }, (_, index) => definitionOf(`vm${index + 1}`, index + 1));
  // Another host commits a definition in the time that it takes to check three.
  const { commits, errors } = await defineAtOnce(xmls, (names) => (names.length > 2 ? "conflict" : null));
  expect([errors, commits.flat().length]).toEqual([[], 12]);
});

it("two definitions of one VM are committed one after the other, and it keeps its UUID", async () => {
  const xml = definitionOf("vm1", 1).replace(/<uuid>.*<.uuid>/, "");
  const { commits, errors, uuids } = await defineAtOnce([xml, xml.replace(">96<", ">128<")]);
  expect([commits, errors]).toEqual([[["vm1"], ["vm1"]], []]);
  expect(uuids.size).toBe(1);
});
