import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT_CODES, QuorateError } from "@quorate/contracts";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { readDefinitionFile } from "../../src/commands/vm/definition-file.ts";
import { failureText } from "../../src/output.ts";
import { temporaryDirectory } from "@quorate/testing";
import { runProgram } from "../run-program.ts";

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

/** No node runs in this test, so every refusal happens before a request is sent. */
async function refusalError(file: string): Promise<{ code: number; printed: string }> {
  const { code, errors } = await runProgram("vm", "define", file, "--run-dir", directory);
  return { code, printed: errors };
}

it("escapes control characters in error messages", () => {
  const text = failureText(new QuorateError("USAGE", "\u001b[2J\u009b1m\u202ea\nb", "c\u0007"));
  expect(text).toBe("quorate: \\u001b[2J\\u009b1m\\u202ea\nb\n  what to do: c\\u0007\n");
});

describe("a definition file", () => {
  it("must be a regular UTF-8 file within the size limit", async () => {
    const file = join(directory, "large.xml");
    writeFileSync(file, "x".repeat(20_000_000));
    expect(await refusalError(file)).toMatchObject({
      code: EXIT_CODES.configuration,
      printed: expect.stringContaining(`${file} has 20 MiB; a definition may have 256 KiB at most.`),
    });
    expect(await refusalError("/dev/null")).toMatchObject({
      code: EXIT_CODES.configuration,
      printed: expect.stringContaining("/dev/null is not a regular file."),
    });
    expect((await refusalError(directory)).printed).toContain("is not a regular file.");
    const latin = join(directory, "latin.xml");
    writeFileSync(latin, Buffer.from("<domain><title>f\u00fcr</title></domain>", "latin1"));
    expect(await refusalError(latin)).toMatchObject({
      code: EXIT_CODES.configuration,
      printed: expect.stringMatching(/latin\.xml is not UTF-8\.[^]*iconv/),
    });
    expect((await refusalError(join(directory, "none.xml"))).printed).toContain("ENOENT");
  });

  it.each([
    ["a machine of Proxmox", "agent: 1\nboot: order=scsi0\nmemory: 2048\nscsi0: ceph:vm-100-disk-0\n"],
    ["a machine of VMware", '.encoding = "UTF-8"\ndisplayName = "web"\n'],
    ["a new disk image", Buffer.concat([Buffer.from("QFI\u00fb", "latin1"), Buffer.alloc(193_000, 0xfb)])],
    ["nothing", ""],
  ])("that contains %s is refused with a hint on how to get a definition", async (_what, content) => {
    const file = join(directory, "web1");
    writeFileSync(file, content);
    const { code, printed } = await refusalError(file);
    expect(code).toBe(EXIT_CODES.configuration);
    expect(printed).toContain(`${file} is not XML.`);
    expect(printed).toContain("virt-install --import");
  });

  it("may have an empty line before its XML declaration", () => {
    const file = join(directory, "web1.xml");
    writeFileSync(file, '\n<?xml version="1.0" encoding="UTF-8"?>\n<domain/>\n');
    expect(readDefinitionFile(file)).toBe("\n\n<domain/>\n");
    writeFileSync(file, '\r\n<?xml version="1.0" encoding="ISO-8859-1"?><title>f\u00fcr</title>', "latin1");
    expect(readDefinitionFile(file)).toBe("\r\n<title>f\u00fcr</title>");
  });

  it("is decoded by its byte order mark, or by its declared encoding", () => {
    const file = join(directory, "web1.xml");
    const read = (bytes: Buffer) => {
      writeFileSync(file, bytes);
      return readDefinitionFile(file);
    };
    const xml = "<domain><title>f\u00fcr</title></domain>";
    const wide = Buffer.from(`\ufeff${xml}`, "utf16le");
    expect([read(wide), read(Buffer.from(wide).swap16()), read(Buffer.from(`\ufeff${xml}`))]).toEqual([
      xml,
      xml,
      xml,
    ]);
    const latin = (name: string) => Buffer.from(`<?xml version="1.0" encoding='${name}'?>${xml}`, "latin1");
    expect(read(latin("ISO-8859-1"))).toBe(`<?xml version="1.0"?>${xml}`);
    expect(() => read(latin("utf-8"))).toThrow("is not UTF-8");
    expect(() => read(latin("klingon"))).toThrow("is not UTF-8");
    // PowerShell converts the output of a program to UTF-16, and leaves the declaration as it was.
    const converted = Buffer.from(`\ufeff<?xml version="1.0" encoding="UTF-8"?>${xml}`, "utf16le");
    expect(read(converted)).toBe(`<?xml version="1.0"?>${xml}`);
  });
});
