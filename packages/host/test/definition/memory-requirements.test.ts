import { expect, it } from "vitest";
import { requirementsOf } from "../../src/offers/requirements.ts";
import { type HostFacts, verdictOn } from "../../src/offers/verdicts.ts";

const CELLS =
  "<cpu mode='host-model'><numa><cell id='0' memory='16' unit='GiB'/><cell id='1' memory='8388608'/></numa></cpu>";
const pages = (xml: string) => `<memoryBacking><hugepages>${xml}</hugepages></memoryBacking>`;
const DIMM =
  "<devices><memory model='dimm'><target><size unit='GiB'>2</size><node>1</node></target></memory></devices>";

/** 1000 pages of 2 MiB are free on node 0, and 4096 on node 1. */
const FACTS: HostFacts = {
  ...{ libvirt: null, emulators: null, links: null, files: new Map(), blockDrivers: new Map() },
  kernel: {
    freeHugepages: new Map([[2048, 5096]]),
    mountedHugepageKib: [2048],
    freeHugepagesOfNodes: [1000, 4096].map((free, node) => ({ node, sizeKib: 2048, free })),
    ...{ defaultHugepageKib: 2048, numaNodes: "0-1", onlineCpus: "0", possibleCpus: "0" },
    ...{ nonlocalBind: [], emptySecrets: new Set(), lacksTpmGroup: false },
  },
};

it.each([
  ["the default size", pages(""), ["12288 free hugepages of 2048 KiB"]],
  [
    "a nodeset without NUMA nodes",
    pages("<page size='2048' unit='KiB' nodeset='0'/>"),
    ["12288 free hugepages of 2048 KiB"],
  ],
  ["one node", pages("<page size='2' unit='M' nodeset='0'/>") + CELLS, ["8192 free hugepages of 2048 KiB"]],
  ["a node that fits", pages("<page size='2048' nodeset='1'/>") + CELLS, []],
  [
    "a node with a module",
    pages("<page size='2048' nodeset='1'/>") + CELLS + DIMM,
    ["5120 free hugepages of 2048 KiB"],
  ],
  ["both nodes", pages("<page size='2048' nodeset='0-1'/>") + CELLS, ["12288 free hugepages of 2048 KiB"]],
  [
    "two sizes",
    pages("<page size='2048'/><page size='1' unit='G' nodeset='0'/>") + CELLS,
    ["16 free hugepages of 1048576 KiB"],
  ],
  ["ordinary pages for a node", pages("<page size='2048'/><page size='4' nodeset='0'/>") + CELLS, []],
  [
    "a node that is bound to one of the host",
    `${pages("<page size='2048' nodeset='1'/>")}${CELLS}<numatune><memnode cellid='1' mode='strict' nodeset='0'/></numatune>`,
    ["4096 free hugepages of 2048 KiB on NUMA node 0"],
  ],
  [
    "a node that only prefers one of the host",
    `${pages("<page size='2048' nodeset='1'/>")}${CELLS}<numatune><memory mode='preferred' nodeset='0'/></numatune>`,
    [],
  ],
  [
    "a node that the host does not have",
    "<numatune><memory nodeset='1-2'/></numatune>",
    ["the NUMA node 1-2"],
  ],
])("counts what a VM of 24 GiB needs, with %s", (_name, xml, lacks) => {
  const requirements = requirementsOf(
    `<domain type='qemu'><name>a</name><memory unit='GiB'>24</memory>${xml}</domain>`,
  );
  const verdicts = [...requirements.values()].map((each) => verdictOn(each, FACTS));
  expect(verdicts.flatMap((verdict) => (verdict?.has === false ? verdict.what : []))).toEqual(lacks);
});

it("needs a mount for its size of hugepages unless its memory is a memfd, and says how much it would take", () => {
  const verdicts = (source: string, mountedHugepageKib: number[]) => {
    const xml = `<domain type='qemu'><name>a</name><memory>4096</memory><memoryBacking><hugepages/>${source}</memoryBacking></domain>`;
    const kernel = FACTS.kernel && { ...FACTS.kernel, mountedHugepageKib };
    return [...requirementsOf(xml).values()].flatMap((each) => verdictOn(each, { ...FACTS, kernel }) ?? []);
  };
  const has = [{ has: true, hugepages: [{ neededKib: 4096, freeKib: 5096 * 2048 }] }];
  expect(verdicts("", [2048])).toMatchObject(has);
  expect(verdicts("", [1_048_576])).toMatchObject([
    { has: false, what: expect.stringContaining("hugetlbfs") },
  ]);
  expect(verdicts("<source type='memfd'/>", [])).toMatchObject(has);
});
