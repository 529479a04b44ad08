import {
  DEFINITION_LIMIT_BYTES,
  DEFINITION_LIMIT_NAMESPACES,
  DEFINITION_LIMIT_TAGS,
  type QuorateError,
} from "@quorate/contracts";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { prepareDefinition, readDefinition } from "../../src/index.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";

const plain = definitionOf("vm1", 1);

function refusal(xml: string): string {
  try {
    readDefinition(xml, "f");
  } catch (error) {
    const { code, message } = error as QuorateError;
    return `${code} ${message}`;
  }
  return "read";
}

function withMetadata(content: string): string {
  return plain.replace("<devices>", `<metadata>${content}</metadata><devices>`);
}

describe("the size of a definition", () => {
  it("is limited in bytes, tags and namespaces, before anything is parsed", () => {
    const freeBytes = DEFINITION_LIMIT_BYTES - Buffer.byteLength(withMetadata(""));
    expect(refusal(withMetadata("x".repeat(freeBytes)))).toBe("read");
    const tooLarge = mentioning("DEFINITION_BROKEN", "257 KiB", "256 KiB");
    expect(refusal(withMetadata("x".repeat(freeBytes + 1)))).toMatch(tooLarge);
    // The limit counts bytes, not characters.
    expect(refusal(withMetadata("ä".repeat(freeBytes / 2 + 1)))).toMatch(tooLarge);
    const tags = withMetadata("").split("<").length - 1;
    expect(refusal(withMetadata("<a/>".repeat(DEFINITION_LIMIT_TAGS - tags)))).toBe("read");
    // This is not XML, so the message proves that the parser never ran.
    expect(refusal("<".repeat(DEFINITION_LIMIT_TAGS + 1))).toMatch(mentioning("4000 tags"));
    const spaces = (count: number) => withMetadata("<a xmlns:b='c'/>".repeat(count));
    expect(refusal(spaces(DEFINITION_LIMIT_NAMESPACES))).toBe("read");
    expect(refusal(spaces(DEFINITION_LIMIT_NAMESPACES + 1))).toMatch(mentioning(64, "namespaces"));
    expect(() => prepareDefinition("<".repeat(900_000), { number: 1 })).toThrow(mentioning("256 KiB"));
  });

  it("keeps parsing well within a lease, however deep the nesting", () => {
    const depth = DEFINITION_LIMIT_TAGS / 2 - 40;
    const spaces = Array.from({ length: DEFINITION_LIMIT_NAMESPACES }, (_, index) => ` xmlns:b${index}='c'`);
    const opened = Array.from({ length: depth }, (_, index) => `<a${spaces[index] ?? " a='b' c='d'"}>`);
    const xml = withMetadata(opened.join("") + "</a>".repeat(depth));
    const before = process.threadCpuUsage();
    expect(refusal(xml)).toBe("read");
    expect(refusal(withMetadata("<a/>".repeat(900_000)))).toContain("3516 KiB");
    // Parsing takes 15 ms on an idle computer, and the limit is a fifth of a one-second token. CPU time is measured
    // rather than wall time, because other tests run in parallel.
    const { user, system } = process.threadCpuUsage(before);
    expect((user + system) / 1000).toBeLessThan(200);
  });
});

describe("the UUID of a definition", () => {
  const uuid = "0f3a5b7c-9d1e-4f20-8a4b-6c8dae0f1234";
  const withUuid = (text: string) => plain.replace(/<uuid>.*<.uuid>/, `<uuid>${text}</uuid>`);

  it("is normalised, however it is written", () => {
    const notations = [
      uuid,
      uuid.toUpperCase(),
      uuid.replaceAll("-", ""),
      uuid.replace("-", ""),
      ` ${uuid}\n`,
    ];
    for (const notation of notations)
      expect(readDefinition(withUuid(notation), "f").uuid, notation).toBe(uuid);
  });

  it("is reported when it is missing or invalid", () => {
    expect(refusal(withUuid(""))).toMatch(/^DEFINITION_BROKEN f:1:\d+: .*vm1.*UUID/);
    expect(refusal(plain.replace(/<uuid>.*<.uuid>/, ""))).toMatch(mentioning("vm1", "UUID"));
    expect(refusal(withUuid("zzz"))).toMatch(/^DEFINITION_BROKEN f:1:\d+: .*"zzz".*UUID/);
  });
});

describe("a disk of a definition", () => {
  const disk = (attributes: string, source: string, more = "") =>
    `<disk ${attributes}><source ${source}/><target dev='vda'/>${more}</disk>`;
  const read = (xml: string) => readDefinition(definitionOf("a", 1, xml), "f").disks[0];

  it("has a single writer, unless it is shareable or read-only", () => {
    const network = (more: string, device = "disk") =>
      read(disk(`type='network' device='${device}'`, "protocol='nbd' name='a'", more))?.writing;
    expect(network("")).toBe("alone");
    expect(network("<shareable/>")).toBe("shareable");
    expect(network("<readonly/>")).toBe("none");
    expect(network("", "cdrom")).toBe("none");
    expect(read(disk("type='file'", "file='/a'", "<readonly/>"))).toBeUndefined();
  });

  it("is named with its pool if it is a volume", () => {
    expect(read(disk("type='volume'", "pool='fast' volume='a.raw'"))?.source).toBe("fast/a.raw");
    expect(read(disk("type='block'", "dev='/dev/vg/a'"))?.source).toBe("/dev/vg/a");
    expect(read(disk("type='nvme'", "type='pci'"))?.source).toBe("?");
  });
});

describe("text from a broken definition in an error message", () => {
  it("is quoted, truncated and free of terminal control characters", () => {
    const esc = "\u001b[2J";
    const named = refusal(plain.replace("<name>vm1", `<name>${esc}${"n".repeat(200)}`));
    expect(named).toContain(`"\\u001b[2J${"n".repeat(76)}…"`);
    expect(refusal(plain.replace(/<uuid>.*<.uuid>/, "<uuid>a\u202eb</uuid>"))).toContain('"a\\u202eb"');
    const tag = `${"t".repeat(500)}\u009b`;
    const mismatch = refusal(`<domain><${tag}></domain>`);
    expect(mismatch).toContain("invalid tagName");
    expect(mismatch.length).toBeLessThan(200);
    for (const message of [named, mismatch, refusal(`<domain>&${esc};</domain>`)])
      expect(message).not.toMatch(/\p{Cc}/u);
    const disk = "<disk type='file'><source file='/a&#155;b'/><target dev='vda'/></disk>";
    expect(readDefinition(definitionOf("a", 1, disk), "f").obstacles[0]).toContain("(/a\\u009bb)");
  });
});
