import { createHash } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { revisionDigest, hostConfig, readHostConfig, readSentRevision } from "../src/index.ts";
import { corpus } from "./corpus.ts";

let directory = "";
let hosts = "";

beforeAll(() => {
  directory = temporaryDirectory();
  hosts = join(directory, "hosts");
  writeFileSync(hosts, "10.40.0.1 node1\n10.40.0.2 node2.example.org node2\n10.40.0.3 node3\n");
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

function file(name: string): { text: string; bytes: Uint8Array } {
  const found = corpus().find((each) => each.name === name);
  if (found === undefined) throw new Error(`no ${name} in the corpus`);
  return found;
}

describe("a config revision on a host", () => {
  it.each(corpus())("$name has the digest of its bytes, over JSON too", ({ bytes, text }) => {
    const digest = createHash("sha256").update(bytes).digest("hex");
    expect(revisionDigest(text)).toBe(digest);
    const sent = JSON.parse(JSON.stringify({ ref: { digest }, text })) as {
      ref: { digest: string };
      text: string;
    };
    expect(revisionDigest(sent.text)).toBe(digest);
  });

  it("in a legacy code page is accepted as it was sent", () => {
    const { text } = file("old-code-page.conf");
    const ref = { digest: revisionDigest(text) };
    expect(readSentRevision({ ref, text }, "f", hosts)?.config.clusterName).toBeTypeOf("string");
    expect(readSentRevision({ ref, text: `${text}\n` }, "f", hosts)).toBe(null);
  });

  it("with host names needs the local hosts file, and reports when that is missing", () => {
    const { text } = file("host-names.conf");
    expect(hostConfig(text, "f", hosts).nodes.map(({ addresses }) => addresses[0])).toEqual([
      "10.40.0.1",
      "10.40.0.2",
      "10.40.0.3",
    ]);
    expect(readSentRevision({ ref: { digest: revisionDigest(text) }, text }, "f", hosts)).not.toBe(null);
    expect(readHostConfig(text, "f", join(directory, "none")).ok).toBe(false);
    expect(() => hostConfig(text, "f", join(directory, "none"))).toThrow(/node1.*\/etc\/hosts/);
  });
});
