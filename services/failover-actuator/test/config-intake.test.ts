import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ClusterConfig } from "@quorate/contracts";
import { revisionText } from "@quorate/contracts/revision-text";
import { revisionDigest } from "@quorate/corosync-conf";
import { createLogger } from "@quorate/runtime";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it } from "vitest";
import { ConfigIntake } from "../src/config-intake.ts";

const CORPUS = join(import.meta.dirname, "../../../packages/corosync-conf/test/corpus");
const logger = createLogger({ service: "failover-actuator", node: 4, level: "silent" });

function message(version: number, text: string, digest = revisionDigest(text)) {
  return { stampUs: 0, ref: { term: 1, version, digest }, text };
}

function corpusFile(name: string): string {
  return revisionText(readFileSync(join(CORPUS, name)));
}

it("applies each revision once, with host names or a legacy code page, and continues after a failure", async () => {
  const directory = temporaryDirectory();
  try {
    const hostsFile = join(directory, "hosts");
    writeFileSync(hostsFile, "10.40.0.1 node1\n10.40.0.2 node2.example.org\n10.40.0.3 node3\n");
    const taken: ClusterConfig[] = [];
    let failing = true;
    const intake = new ConfigIntake({
      text: "",
      fileName: "running.conf",
      hostsFile,
      logger,
      configure: async (config) => {
        if (failing) throw new Error("no space left");
        taken.push(config);
      },
    });
    const named = corpusFile("host-names.conf");
    const oldPage = corpusFile("old-code-page.conf");
    await intake.receive(message(1, `${named}\n`));
    failing = false;
    await intake.receive(message(2, named));
    await intake.receive(message(2, named));
    await intake.receive(message(3, oldPage, "0".repeat(64)));
    await intake.receive(message(3, oldPage));
    expect(taken.map(({ nodes }) => nodes[0]?.addresses[0])).toEqual(["10.40.0.1", expect.any(String)]);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
