import { findNode, loadConfiguration, nodeIdOf, parseConfiguration } from "../src/index.ts";
import { expect, test } from "vitest";

test("a node's id takes precedence over another node's numeric name", () => {
  const node = (id: number, name: string) =>
    `node {\nnodeid: ${id}\nname: ${name}\nring0_addr: 10.0.0.${id}\n}\n`;
  const text = `nodelist {\n${node(1, "3")}${node(2, "10.0.0.3")}${node(3, "c")}}\n`;
  const { config } = parseConfiguration(text, "f");
  expect(["3", "c", "10.0.0.1", "10.0.0.3"].map((wanted) => findNode(config, wanted).id)).toEqual([
    3, 3, 1, 2,
  ]);
});

test("a node is found by the usual spellings of its id, name and address", () => {
  const node = (id: number, name: string) =>
    `node {\nnodeid: ${id}\nname: ${name}\nring0_addr: fd00::${id}\n}\n`;
  const { config } = parseConfiguration(
    `nodelist {\n${node(1, "Alpha")}${node(3, "beta")}${node(5, "node-3")}}\n`,
    "f",
  );
  const found = (wanted: string) => findNode(config, wanted).id;
  for (const wanted of [
    "1",
    " 1",
    "node-1",
    "Node 1",
    "node:1",
    "#1",
    "alpha",
    "Alpha\u00a0",
    "FD00:0::1",
    "fd00::1/64",
  ])
    expect(found(wanted), wanted).toBe(1);
  expect(found("node-3"), "a name goes before a guess").toBe(5);
  for (const wanted of ["2", "node-2", "-1", "1.0", "0x1", "", "node", "alpha beta"])
    expect(() => found(wanted), wanted).toThrow(`No node ${wanted} is in the node list.`);
  expect(() => found("alhpa")).toThrow(
    expect.objectContaining({ hint: expect.stringContaining("Did you mean Alpha?") }),
  );
});

test("a node that was removed from the list can still be named by its id", () => {
  const { config } = parseConfiguration(
    "nodelist {\nnode {\nnodeid: 1\nname: a\nring0_addr: 10.0.0.1\n}\n}\n",
    "f",
  );
  expect([nodeIdOf("9", config), nodeIdOf("a", config), nodeIdOf("9", null)]).toEqual([9, 1, 9]);
  expect(() => nodeIdOf("a", null)).toThrow("The node list cannot be read");
});

test("an endless file is refused at once", () => {
  expect(() => loadConfiguration("/dev/zero")).toThrow("the file is larger than 1048576 characters");
});
