import { CLUSTER_CONF } from "@quorate/testing";
import { expect, it } from "vitest";
import { readHostConfig } from "../src/index.ts";

function vmsConfig(lines: string) {
  const read = readHostConfig(`${CLUSTER_CONF}machines {\n${lines}}\n`, "file");
  return read.ok ? read.config.machines : undefined;
}

it("limits neither a stop nor vCPUs by default", () => {
  expect(vmsConfig("")).toMatchObject({ stopsWait: true, vcpusOnlyRank: true });
});

it("limits both if the file sets them, even to their defaults", () => {
  const config = vmsConfig("shutdown_grace: 60000\nvcpu_percent: 400\n");
  expect(config).toMatchObject({ shutdownGraceMs: 60_000, vcpuPercent: 400 });
  expect([config?.stopsWait, config?.vcpusOnlyRank]).toEqual([undefined, undefined]);
});
