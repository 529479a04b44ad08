import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { addConsoleToken, parseDocument, readClusterConfig, removeConsoleToken } from "../src/index.ts";

const TOKEN = { name: "anna", role: "operator", fingerprint: "a".repeat(64) } as const;

function config(...sections: string[]): string {
  const nodes = [2, 4, 8].map((id) => `\tnode {\n\t\tring0_addr: 10.0.0.${id}\n\t\tnodeid: ${id}\n\t}\n`);
  const cluster = "totem {\n\tversion: 2\n\tcluster_name: test\n}\n";
  return `${cluster}nodelist {\n${nodes.join("")}}\n${sections.join("")}`;
}

function portOf(...sections: string[]): number | string {
  const read = readClusterConfig(config(...sections), "cluster.conf");
  return read.ok
    ? (read.config.console?.port ?? -1)
    : (read.diagnostics.find(({ severity }) => severity === "error")?.what ?? "");
}

describe("the console section", () => {
  const service = "managed_service {\n\tunit: vmmgr.service\n}\n";
  const ports = "ihttpd {\n\tport0: 1500\n}\n";
  const own = (port: number) => `console {\n\tport: ${port}\n}\n`;

  it("defaults to the ihttpd port without a managed service, and to no port with one", () => {
    expect([portOf(), portOf(ports), portOf(ports, service)]).toEqual([7443, 1500, 0]);
    expect([portOf(ports, service, own(7000)), portOf(own(0))]).toEqual([7000, 0]);
    expect(portOf(ports, service, own(1500))).toMatch(mentioning("managed service", "console", "port"));
  });

  it.each([
    [TOKEN, "token"],
    [{ ...TOKEN, role: "vm-operator" }, "limited_token"],
    [{ ...TOKEN, expires: "2030-01-31T12:00:00.000Z" }, "limited_token"],
  ] as const)("adds %j as a section %s, and removing it restores the original bytes", (token, section) => {
    for (const text of [config(), config(own(7000)), config().trimEnd()]) {
      const parsed = parseDocument(text, "cluster.conf");
      if (!parsed.ok) throw new Error("the test's file is broken");
      const added = addConsoleToken(parsed.document, token);
      expect(added.text).toContain(`\t${section} {`);
      const read = readClusterConfig(added.text, "cluster.conf");
      expect(read.ok && read.config.console?.tokens).toEqual([token]);
      const removed = removeConsoleToken(added, "anna");
      expect(removed?.text).toBe(text);
      expect(removeConsoleToken(added, "berta")).toBe(null);
    }
  });
});
