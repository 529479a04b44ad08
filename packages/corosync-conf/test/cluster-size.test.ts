import { expect, it } from "vitest";
import { readClusterConfig } from "../src/index.ts";

it.each([
  [32, 0],
  [33, 1],
  [500, 1],
])("a file with %i nodes is accepted, with %i warnings about its size", (count, warnings) => {
  const node = (id: number) => `node {\nring0_addr: 10.0.${id >> 7}.${(id & 127) + 1}\nnodeid: ${id}\n}\n`;
  const nodes = Array.from({ length: count }, (_, index) => node(index + 1)).join("");
  const read = readClusterConfig(
    `totem {\nversion: 2\ncluster_name: c\ntransport: udpu\n}\nnodelist {\n${nodes}}\n`,
    "f",
  );
  expect(read.ok).toBe(true);
  const about = (read.ok ? read.warnings : []).filter((each) =>
    JSON.stringify(each).includes(`${count} nodes`),
  );
  expect(about.map(({ severity }) => severity)).toEqual(Array.from({ length: warnings }, () => "warning"));
});
