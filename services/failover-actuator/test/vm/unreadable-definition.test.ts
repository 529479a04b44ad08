import { expect, it } from "vitest";
import { Definitions } from "../../src/vm/inventory/definitions.ts";
import type { RecordStore } from "../../src/vm/inventory/record-store.ts";

it("keeps the UUID of a definition that is too large, so that a poll need not parse it", async () => {
  const uuid = "51554f52-4154-4500-8000-0000000000ab";
  const xml = `<domain><name>web</name><uuid>${uuid}</uuid><metadata>${"<a/>".repeat(5000)}</metadata></domain>`;
  const store = { readDefinition: async () => xml } as unknown as RecordStore;
  const definitions = new Definitions(store, async () => null);
  expect(await definitions.find("digest", [])).toMatchObject({ parsed: null, uuid });
  expect([definitions.uuidOf("digest", []), definitions.uuidOf("other", [])]).toEqual([uuid, null]);
});
