import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { readEmulatorFacts } from "../../src/offers/libvirt-facts.ts";
import { requirementsOf } from "../../src/offers/requirements.ts";
import { definitionOf } from "./hypervisor-suite.ts";

/** Answers like libvirt on an AMD host with KVM, whose QEMU reports neither of these features. */
async function amdHost(line: string): Promise<string> {
  return line
    .split("; ")
    .map((command) => {
      const path = /^hypervisor-cpu-compare '([^']+)'/.exec(command)?.[1];
      if (path === undefined) return /^echo (.*)/.exec(command)?.[1] ?? "";
      const verdict = /topoext|avx512f/.test(readFileSync(path, "utf8"))
        ? "incompatible with"
        : "a subset of";
      return `CPU described in ${path} is ${verdict} the CPU provided by hypervisor on the host`;
    })
    .join("\n");
}

it.each([
  ["kvm", ["topoext"], false],
  ["kvm", ["topoext", "avx512f"], true],
  ["qemu", ["topoext"], true],
])("a %s guest's AMD model with %s counts as lacking: %s", async (type, names, isLacking) => {
  const features = names.map((name) => `<feature policy='require' name='${name}'/>`).join("");
  const xml = definitionOf("a", 1)
    .replace("type='qemu'", `type='${type}'`)
    .replace("<devices>", `<cpu><model>EPYC-Rome</model>${features}</cpu><devices>`);
  const { incompatibleCpus } = await readEmulatorFacts(amdHost, [...requirementsOf(xml).values()]);
  expect(incompatibleCpus.size > 0).toBe(isLacking);
});
