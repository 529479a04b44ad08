import specs from "@asyncapi/specs";
import { Ajv } from "ajv";
import { describe, expect, it } from "vitest";
import { eventsAsyncApi } from "../src/events/asyncapi.ts";

interface Document {
  components: { messages: Record<string, { payload: object }> };
}

describe("the AsyncAPI document of the events", () => {
  const document = JSON.parse(eventsAsyncApi()) as Document;
  const ajv = new Ajv({ strict: false, validateFormats: false });

  it("is valid against the AsyncAPI 3 schema", () => {
    const isValid = ajv.validate(specs.schemasWithoutId["3.0.0"] as object, document);
    expect([isValid, ajv.errors]).toEqual([true, null]);
  });

  it("validates an event against the schema of its type", () => {
    ajv.addSchema(document, "events");
    const check = ajv.getSchema("events#/components/messages/membership.link_state_changed/payload");
    const event = {
      specversion: "1.0",
      id: "1",
      source: "quorate/4",
      type: "quorate.v1.membership.link_state_changed",
      time: "2026-01-01T00:00:00Z",
      datacontenttype: "application/json",
      nodeid: "0000000004",
      bootid: "0123456789abcdef",
      sequence: 1,
      data: { old: "up", new: "down", reason: "silent", message: "Silent.", facts: { peer: 2, ring: 0 } },
    };
    expect([check?.(event), check?.errors]).toEqual([true, null]);
    expect(check?.({ ...event, data: { ...event.data, new: "sideways" } })).toBe(false);
  });
});
