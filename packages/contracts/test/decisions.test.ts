import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import {
  DECISION_RULES,
  decisionRule,
  decisionWeight,
  SHARED_DECISIONS,
  STATUS_FINDINGS,
} from "../src/index.ts";

const root = join(import.meta.dirname, "../../..");

/** The source files in which each service records its reasons. */
const SOURCES: Record<string, string[]> = {
  membership: ["packages/core-membership/src/*.ts", "services/membership/src/**/*.ts"],
  "quorum-evaluator": ["packages/core-quorum/src/*.ts", "services/quorum-evaluator/src/*.ts"],
  "failover-actuator": [
    "packages/core-{failover,step,vm}/src/**/*.ts",
    "services/failover-actuator/src/**/*.ts",
  ],
  "config-distributor": ["packages/core-config/src/*.ts", "services/config-distributor/src/*.ts"],
  supervisor: ["packages/supervisor/src/*.ts"],
  journal: ["services/journal/src/**/*.ts", "packages/console-server/src/*.ts"],
};

/** Codes that a service only returns to a caller or shows in `status`. They are not decisions, so they need no rule. */
const NO_DECISIONS: Record<string, string[]> = {
  membership: [],
  "quorum-evaluator": [
    "ALREADY_MASTER",
    "NODE_UNKNOWN",
    "NOT_MASTER",
    "UNSAFE",
    "CONFIG_FORK",
    "JOINT",
    "MASTER_UNABLE",
    "NOT_COMMITTED",
    // The warm-up uses this code in a simulated report of the actuator.
    "OK",
    // The evaluator only compares against this code of the actuator.
    "GATE_LATE",
  ],
  // A host reports VM_SHUT_DOWN for a VM that ended, but the decision is VM_ENDED. The others are errors that are only
  // compared against.
  "failover-actuator": [
    "VM_SHUT_DOWN",
    "BUS_UNREACHABLE",
    "HYPERVISOR_DOWN",
    "DEFINITION_BROKEN",
    "DEFINITION_MISSING",
    "FIRMWARE_STATE_UNAVAILABLE",
    "GATE_OPEN",
    "MACHINE_BUSY",
    "NOT_QUORATE",
  ],
  "config-distributor": ["NOT_MASTER", "NOT_QUORATE", "REQUEST_TIMEOUT", "ALREADY_RUNNING"],
  supervisor: [],
  journal: ["LOGIN_REFUSED", "ALREADY_RUNNING", "MACHINES_OFF", "USAGE"],
};

const CODE =
  /\bcode(?::|\s*=|\s*===)\s*"([A-Za-z_-]+)"|\b(?:say|recordReason|release|no|add)\(\s*"([A-Za-z_-]+)"/g;

function codesIn(patterns: readonly string[]): Set<string> {
  const found = new Set<string>();
  for (const pattern of patterns) {
    for (const file of globSync(pattern, { cwd: root })) {
      const text = readFileSync(join(root, file), "utf8");
      for (const match of text.matchAll(CODE)) found.add(match[1] ?? match[2] ?? "");
      // Finds codes that are selected conditionally: every quoted upper-case name in a ternary after `code`.
      for (const match of text.matchAll(/\bcode(?::| =)\s*([^;\n]*\?[^;\n]*)/g)) {
        for (const quoted of (match[1] ?? "").matchAll(/"([A-Z][A-Z_]+)"/g)) found.add(quoted[1] ?? "");
      }
    }
  }
  return found;
}

describe("the decision rules", () => {
  for (const [service, patterns] of Object.entries(SOURCES)) {
    it(`cover every code that ${service} records`, () => {
      const excused = NO_DECISIONS[service] ?? [];
      const missing = [...codesIn(patterns)].filter(
        // errno codes such as ENOENT are only compared against.
        (code) => !excused.includes(code) && !/^E[A-Z]+$/.test(code) && decisionRule(service, code) === null,
      );
      expect(missing.toSorted((left, right) => left.localeCompare(right))).toEqual([]);
    });

    it(`include no code that ${service} never records`, () => {
      const everything = patterns
        .flatMap((pattern) => globSync(pattern, { cwd: root }))
        .map((file) => readFileSync(join(root, file), "utf8"))
        .join("\n");
      const forwarded =
        service === "quorum-evaluator"
          ? eligibilityCodes()
          : service === "config-distributor"
            ? operatorCodes()
            : [];
      const unused = Object.keys(DECISION_RULES[service] ?? {}).filter(
        (code) => !everything.includes(`"${code}"`) && !forwarded.includes(code),
      );
      expect(unused).toEqual([]);
    });
  }

  it("include no shared code that is unused", () => {
    const everything = [
      "packages/{core-*,console-server,runtime,host,contracts}/src/**/*.ts",
      "services/*/src/**/*.ts",
    ]
      .flatMap((pattern) => globSync(pattern, { cwd: root }))
      .filter((file) => !file.includes("contracts/src/reasons/"))
      .map((file) => readFileSync(join(root, file), "utf8"))
      .join("\n");
    expect(Object.keys(SHARED_DECISIONS).filter((code) => !everything.includes(`"${code}"`))).toEqual([]);
  });

  it("include no status finding that is never reported", () => {
    const sources = globSync(
      ["packages/queries/src/{status,vm}/*.ts", "packages/core-quorum/src/outgoing.ts"],
      { cwd: root },
    );
    const everything = sources.map((file) => readFileSync(join(root, file), "utf8")).join("\n");
    expect(Object.keys(STATUS_FINDINGS).filter((code) => !everything.includes(`"${code}"`))).toEqual([]);
  });

  it("are whole sentences without the protocol's formulas and invariants", () => {
    for (const table of [...Object.values(DECISION_RULES), SHARED_DECISIONS, STATUS_FINDINGS]) {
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

/** The evaluator forwards the actuator's reason why this node is not eligible. */
function eligibilityCodes(): string[] {
  return Object.keys(DECISION_RULES["failover-actuator"] ?? {});
}

/** The distributor forwards the CLI's reason for a proposed change. */
function operatorCodes(): string[] {
  return [...codesIn(["packages/cli/src/commands/**/*.ts"])];
}
