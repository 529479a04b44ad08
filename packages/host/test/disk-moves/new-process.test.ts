import type { MovedFiles } from "@quorate/contracts";
import { describe, expect, it } from "vitest";
import { parseDomain } from "../../src/definition/parse-domain.ts";
import { prepareDefinition } from "../../src/definition/prepare-definition.ts";
import { withMovedProcess } from "../../src/disk-moves/moved-definitions.ts";
import { localDisksOf } from "../../src/storage/replicated/definitions.ts";
import { whyNewProcess } from "../../src/storage/replicated/live-switch.ts";

const BACKING = "<backingStore type='file'><format type='qcow2'/><source file='/i/base'/></backingStore>";
const disk = (target: string, cache: string, more = "") =>
  `<disk type='file' device='disk'><driver name='qemu' type='qcow2' ${cache && `cache='${cache}'`}/>
  <source file='/i/${target}'/>${more}<target dev='${target}'/></disk>`;
const byLibvirt = (disks: string) =>
  `<domain type='kvm'><name>a</name><uuid>00000000-0000-4000-8000-000000000001</uuid><memory>1024</memory>
  <os><type>hvm</type></os><devices>${disks}</devices></domain>`;
const byQuorate = (disks: string) => prepareDefinition(byLibvirt(disks), { number: 1 });
const why = (xml: string) => whyNewProcess(parseDomain(xml, "a"), ["vda"]);

const IMAGE = { target: "vda", from: "/i/vda", to: "/i/vda", fileId: "", sizeBytes: 1, usedBytes: 1 };
const files = (bypassesCache?: true): MovedFiles => ({
  images: [{ ...IMAGE, format: "qcow2", bypassesCache }],
  media: [],
});

describe("a process whose disks are to be replicated", () => {
  it.each(["none", "directsync", "writethrough"])(
    "stays with cache='%s', whatever other disks have",
    (cache) => {
      expect(why(byQuorate(disk("vda", cache) + disk("vdb", "unsafe")))).toBeUndefined();
    },
  );

  it.each([
    ["page cache", byQuorate(disk("vda", ""))],
    ["page cache", byQuorate(disk("vda", "writeback"))],
    ["page cache", byQuorate(disk("vda", "unsafe"))],
    ["backing file", byQuorate(disk("vda", "none", BACKING))],
    ["user", byLibvirt(disk("vda", "none")).replace("</domain>", "<seclabel model='dac'/>$&")],
  ])("is replaced because of its %s", (cause, xml) => {
    expect(why(xml)).toContain(cause);
  });

  it.each(["", "writeback", "unsafe", "writethrough"])("suits after a move, from cache='%s'", (cache) => {
    expect(why(withMovedProcess(byQuorate(disk("vda", cache, BACKING)), files(true)))).toBeUndefined();
  });

  it("keeps its cache mode in an ordinary move", () => {
    expect(withMovedProcess(byQuorate(disk("vda", "")), files())).not.toContain("cache=");
  });

  it("may have a backing file only if a move will merge it", () => {
    const xml = byLibvirt(disk("vda", "", BACKING));
    expect(() => localDisksOf(xml, "a")).toThrow("based on another image");
    expect(localDisksOf(xml, "a", { isFlattened: true })).toMatchObject([{ path: "/i/vda" }]);
  });
});
