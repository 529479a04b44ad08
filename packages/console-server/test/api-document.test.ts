import { breakingChanges } from "@quorate/contracts";
import { previousSurface } from "@quorate/testing";
import { Validator } from "@seriousme/openapi-schema-validator";
import { Ajv2020 } from "ajv/dist/2020.js";
import { describe, expect, it } from "vitest";
import { apiDocument } from "../src/api-document.ts";

/** The pattern that 1.1.0 gave for a VM's name. All those names are still valid, and so are others. */
const ASCII_NAME = "^[A-Za-z0-9](?:[A-Za-z0-9_.+ -]{0,61}[A-Za-z0-9_.+-])?$";

describe("the console's OpenAPI document", () => {
  it("is valid OpenAPI 3.1, and each of its schemas compiles", async () => {
    const document = (await apiDocument()) as { components: { schemas: object } };
    expect(await new Validator().validate(structuredClone(document))).toEqual({ valid: true });
    const ajv = new Ajv2020({ strict: false, validateFormats: false });
    ajv.addSchema(document, "api");
    for (const name of Object.keys(document.components.schemas)) {
      expect(ajv.getSchema(`api#/components/schemas/${name}`)).toBeTypeOf("function");
    }
  });

  it("has every route and field of the previous release", async () => {
    const released = JSON.parse(previousSurface("openapi.json"), (key, value: unknown) =>
      key === "pattern" && value === ASCII_NAME ? undefined : value,
    );
    const now = JSON.parse(JSON.stringify(await apiDocument()));
    expect(breakingChanges(released, now, new Set(["description", "title", "summary"]))).toEqual([]);
  });
});
