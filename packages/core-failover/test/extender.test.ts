import { expect, test } from "vitest";
import { CASES } from "./extension-cases.ts";

test.for(Object.entries(CASES))("%s", ([, holds]) => expect(holds()).toBe(true));
