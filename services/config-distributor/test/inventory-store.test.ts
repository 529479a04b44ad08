import { createHash } from "node:crypto";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { InventoryStore } from "../src/inventory-store.ts";
import { record, report } from "./reports.ts";

let directory = "";
let path = "";
beforeEach(() => {
  directory = temporaryDirectory();
  path = join(directory, "inventory", "inventory.db");
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

function names(store: InventoryStore): string[] {
  return store.records().map(({ node, record: { vm } }) => `${node} ${vm}`);
}

describe("the replica of the inventories", () => {
  it("retains the records of a host that has lost them, until a later incarnation reports a complete list", () => {
    const { store } = InventoryStore.open(path);
    store.applyReport(report(2, 1, [record("a"), record("b")]));
    store.applyReport({ ...report(2, 1, [record("b", { revision: 7 })], 2), recordsLost: true });
    expect(names(store)).toEqual(["2 a", "2 b"]);
    expect(store.records()[1]?.record.revision).toBe(7);
    store.applyReport(report(2, 1, [record("b", { revision: 7 })], 3));
    expect(names(store)).toEqual(["2 b"]);
  });

  it("stores each node's reported records, also across a restart", () => {
    const { store } = InventoryStore.open(path);
    expect(store.applyReport(report(2, 1, [record("b"), record("a")]))).toBe(true);
    expect(store.applyReport(report(3, 1, [record("c")]))).toBe(true);
    expect(store.applyReport(report(2, 2, [record("b"), record("a")]))).toBe(false);
    expect(store.applyReport(report(2, 3, [record("a", { wanted: "stopped", revision: 2 })]))).toBe(true);
    store.close();
    const again = InventoryStore.open(path).store;
    expect(names(again)).toEqual(["2 a", "3 c"]);
    expect(again.records()[0]?.record.wanted).toBe("stopped");
    again.close();
  });

  it("ignores an older report, but accepts one from a new incarnation", () => {
    const { store } = InventoryStore.open(path);
    store.applyReport(report(2, 9, [record("new")], 4));
    store.applyReport(report(2, 8, [record("old")], 4));
    store.applyReport(report(2, 99, [record("old")], 3));
    expect(names(store)).toEqual(["2 new"]);
    store.applyReport(report(2, 1, [record("newest")], 5));
    expect(names(store)).toEqual(["2 newest"]);
    store.close();
  });

  it("stores a definition only under its own digest, and only while a record refers to it", () => {
    const { store } = InventoryStore.open(path);
    const digest = createHash("sha256").update("<domain/>").digest("hex");
    expect(store.addDefinition(digest, "<other/>")).toBe(false);
    expect(store.addDefinition(digest, "<domain/>")).toBe(true);
    store.applyReport(report(2, 1, [record("a", { definition: digest })]));
    store.sweep();
    expect(store.definition(digest)).toBe("<domain/>");
    store.applyReport(report(2, 2, []));
    store.sweep();
    expect(store.definition(digest)).toBeNull();
    store.close();
  });

  it("leaves a file alone that it cannot open for another reason than damage", () => {
    const { store } = InventoryStore.open(path);
    store.applyReport(report(2, 1, [record("a")]));
    store.close();
    // SQLite fails to create its log here, as on a full disk.
    mkdirSync(`${path}-wal`);
    expect(() => InventoryStore.open(path)).toThrow(expect.objectContaining({ code: "ERR_SQLITE_ERROR" }));
    rmSync(`${path}-wal`, { recursive: true });
    const reopened = InventoryStore.open(path);
    expect(names(reopened.store)).toHaveLength(1);
    reopened.store.close();
  });

  it("sets a damaged file aside and starts empty", () => {
    const { store } = InventoryStore.open(path);
    store.applyReport(report(2, 1, [record("a")]));
    store.close();
    writeFileSync(path, "no database at all, but longer than a header of SQLite would be".repeat(20));
    const { store: fresh, setAside } = InventoryStore.open(path);
    expect(setAside).not.toBeNull();
    expect(existsSync(`${path}.corrupt`)).toBe(true);
    expect(names(fresh)).toEqual([]);
    fresh.close();
  });
});
