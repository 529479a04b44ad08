import { expect, it } from "vitest";
import { harmOf, type Removal, type RemovalLine } from "../src/commands/node/removal-obstacles.ts";

const HERE: RemovalLine = { vm: "a", keeper: 1, state: "running", storage: "shared", unprotected: false };

it.each<[Removal["quorum"], Partial<RemovalLine>, boolean]>([
  ["kept", {}, false],
  ["kept", { storage: "local" }, true],
  ["kept", { hasLocalDisk: true }, true],
  ["kept", { move: "restart" }, true],
  ["kept", { noOtherHost: "no room" }, true],
  ["kept", { keeper: 2, storage: "local" }, false],
  ["kept", { state: "stopped", followsTools: true }, false],
  ["kept", { state: "stopped", followsTools: true, storage: "local" }, true],
  ["ends", { keeper: 2 }, true],
  ["ends", { unprotected: true }, false],
  ["ends", { state: "stopped" }, false],
  ["ends", { state: "stopped", followsTools: true, keeper: 2 }, true],
  ["none", {}, true],
  ["none", { keeper: 2 }, false],
])("a removal with the quorum %s harms the VM %j: %s", (quorum, line, isHarmed) => {
  expect(harmOf({ node: 1, quorum }, { ...HERE, ...line }) !== null).toBe(isHarmed);
});
