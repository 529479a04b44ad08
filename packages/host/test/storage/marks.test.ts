import { XMLSerializer } from "@xmldom/xmldom";
import { expect, it } from "vitest";
import { parseDomain } from "../../src/definition/parse-domain.ts";
import { marksOf, mayHaveMarks, setMarks } from "../../src/storage/marks.ts";
import type { StorageMark } from "../../src/storage/storage-kind.ts";

const FOREIGN = `<o:os xmlns:o="urn:other" id="12"/>`;
const PLAIN = `<domain type="qemu"><name>a</name><metadata>${FOREIGN}</metadata></domain>`;

function marked(xml: string, kind: string, marks: readonly StorageMark[]): string {
  const domain = parseDomain(xml, "f");
  setMarks(domain, kind, marks);
  return new XMLSerializer().serializeToString(domain);
}
const read = (xml: string, kind: string) => marksOf(parseDomain(xml, "f"), kind);

it("each kind reads back its own marks, whatever characters they have", () => {
  const marks = [{ path: `/srv/a <"'&> b\tc` }, { path: "/srv/ü" }];
  const xml = marked(marked(PLAIN, "nfs", marks), "san", [{ wwid: "36" }]);
  expect([read(xml, "nfs"), read(xml, "san"), read(xml, "nbd")]).toEqual([marks, [{ wwid: "36" }], []]);
  expect(mayHaveMarks(xml)).toBe(true);
});

it("new marks replace the old ones, and other metadata stays", () => {
  const first = marked(PLAIN, "nfs", [{ path: "/a" }]);
  expect(read(marked(first, "nfs", [{ path: "/b" }]), "nfs")).toEqual([{ path: "/b" }]);
  expect(marked(first, "nfs", [])).toBe(PLAIN);
});

it("marks are found under any prefix, since programs that edit XML rename it", () => {
  const xml = marked(PLAIN, "nfs", [{ path: "/a" }]).replace(/quorate(?=:nfs|:storage[ >]|=)/g, "ns0");
  expect(xml).toContain("<ns0:nfs");
  expect(read(xml, "nfs")).toEqual([{ path: "/a" }]);
});
