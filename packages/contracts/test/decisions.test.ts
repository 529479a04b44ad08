import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import {
  DECISION_RULES,
  decisionWeight,
  REPLY_CODES,
  SHARED_DECISIONS,
  STATUS_FINDINGS,
} from "../src/index.ts";

const root = join(import.meta.dirname, "../../..");

/** The product's source without the registry, which names every code. */
const SOURCE = globSync(["packages/*/src/**/*.ts", "services/*/src/**/*.ts"], { cwd: root })
  .filter((file) => !/^packages\/(contracts\/src\/reasons|lab|sim|testing)\//.test(file))
  .map((file) => readFileSync(join(root, file), "utf8"))
  .join("\n");

const TABLES = [...Object.values(DECISION_RULES), SHARED_DECISIONS, STATUS_FINDINGS];

describe("the decision rules", () => {
  it("include no code that the product does not use", () => {
    const codes = [...TABLES.flatMap((table) => Object.keys(table)), ...REPLY_CODES];
    const quoted = new Set(SOURCE.split('"'));
    expect(codes.filter((code) => !quoted.has(code))).toEqual([]);
  });

  it("are whole sentences without the protocol's formulas and invariants", () => {
    for (const table of TABLES) {
      for (const [code, { rule, otherwise }] of Object.entries(table)) {
        for (const text of [rule, otherwise]) {
          expect(text, code).toMatch(/^[A-Z`].{15,}[.]$/s);
          expect(text, code).not.toMatch(/INV-|\brho\b|T\(|\bpromise|\bgrant|\bballot|\bview\b/);
        }
      }
    }
  });

  it("weigh a decision by the higher of its code and its event", () => {
    expect(decisionWeight("quorum-evaluator", "STANDING", null)).toBe("detail");
    expect(decisionWeight("quorum-evaluator", "SLAVE", "quorum.role_changed")).toBe("important");
    expect(decisionWeight("failover-actuator", "LEASE", "failover.gate_opened")).toBe("important");
    expect(decisionWeight("nobody", "toString", null)).toBe("notable");
  });
});
