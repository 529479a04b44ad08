// Writes docs/reference/configuration.md from the reference table, and a VM's rules into the Ansible role. With --check
// it only tests whether the files are up to date.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withRuleOptions } from "./reference/ansible.ts";
import { renderReference } from "./reference/markdown.ts";

function generate(path: string, render: (current: string) => string): void {
  const file = join(import.meta.dirname, "../../..", path);
  const current = existsSync(file) ? readFileSync(file, "utf8") : "";
  const wanted = render(current);
  if (!process.argv.includes("--check")) writeFileSync(file, wanted);
  else if (current !== wanted) process.exitCode = 1;
}

generate("docs/reference/configuration.md", () => renderReference());
generate("deploy/ansible/roles/quorate/meta/argument_specs.yml", withRuleOptions);
