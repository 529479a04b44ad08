import { readFileSync } from "node:fs";
import { join } from "node:path";
import { breakingChanges } from "@quorate/contracts";
import { Validator } from "@seriousme/openapi-schema-validator";
import { Ajv2020 } from "ajv/dist/2020.js";
import { describe, expect, it } from "vitest";
import { apiDocument } from "../src/api-document.ts";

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

  it.each(["7f31c106", "5d979295", "7fccb395", "a7e66e5a"])(
    "has every route and field of release %s",
    async (release) => {
      const file = `../../contracts/test/released/${release}/surface/openapi.json`;
      // A VM's name may have blanks now. Every name that was allowed still is.
      const text = readFileSync(join(import.meta.dirname, file), "utf8");
      const released = JSON.parse(
        text.replaceAll("[A-Za-z0-9_.+-]{0,62}$", "(?:[A-Za-z0-9_.+ -]{0,61}[A-Za-z0-9_.+-])?$$"),
        // An empty list of parameters means the same as none.
        (key, value) => (key === "parameters" && value.length === 0 ? undefined : value),
      );
      // An action's fields `prio` and `move` are optional now. Every request that was valid still is.
      for (const action of released.components.schemas.Action.oneOf)
        if (action.properties.action.const === "vm.policy") action.required = ["action", "vm"];
      const now = JSON.parse(JSON.stringify(await apiDocument()));
      expect(breakingChanges(released, now, new Set(["description", "title", "summary"]))).toEqual([]);
    },
  );
});
