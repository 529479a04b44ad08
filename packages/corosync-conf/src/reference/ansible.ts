/** The rules of a VM as options in the argument specification of the Ansible role. */
import { invariant, VM_RULE_LIST, type VmRuleType } from "@quorate/contracts";

const INDENT = " ".repeat(10);
const BEGIN = `${INDENT}# Generated from packages/contracts/src/vm/rule-declarations.ts. Do not edit.\n`;
const END = `${INDENT}# End of the generated options.\n`;

/** Replaces what is between the two marks in the specification. */
export function withRuleOptions(specification: string): string {
  const [begin, end] = [specification.indexOf(BEGIN), specification.indexOf(END)];
  invariant(begin >= 0 && end > begin, "the argument specification has both marks");
  const lines = VM_RULE_LIST.flatMap(({ key, type, description }) => [
    `${key}:`,
    ...typeLines(type).map((line) => `  ${line}`),
    `  description: ${JSON.stringify(description + (FORMS[type.kind] ?? ""))}`,
  ]);
  const options = lines.map((line) => `${INDENT}${line}\n`).join("");
  return specification.slice(0, begin) + BEGIN + options + specification.slice(end);
}

const FORMS: Partial<Record<VmRuleType["kind"], string>> = {
  duration: " Such as 30s or 5m.",
  probe: " Write tcp://ADDRESS:PORT, an HTTP URL, or agent.",
  nodes: " By node id, name or address.",
};

function typeLines(type: VmRuleType): string[] {
  switch (type.kind) {
    case "boolean":
      return ["type: bool"];
    case "integer":
      return ["type: int"];
    case "duration":
    case "probe":
      return ["type: str"];
    case "word":
      return ["type: str", `choices: [${type.words.map((word) => JSON.stringify(word)).join(", ")}]`];
    case "vms":
    case "nodes":
      return ["type: list", "elements: str"];
  }
}
