// Checks which workspace and npm packages each package may depend on. `turbo boundaries` verifies that every import is
// declared in package.json, and this script verifies that the table below allows every declared dependency.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

const root = process.env.QUORATE_ROOT ?? dirname(dirname(import.meta.dirname));

const own = (...names: readonly string[]) => names.map((packageDirectory) => `@quorate/${packageDirectory}`);
const cores = own("core-config", "core-failover", "core-membership", "core-quorum", "core-vm");
const shellKit = ["zod", "nats", "fastify", "@fastify/", "pino", "tinyexec"];
const serviceKit = [...own("contracts", "corosync-conf", "host", "runtime"), "zod"];

/** A name that ends in "/" stands for its whole scope. */
const allowed: Readonly<Record<string, readonly string[]>> = {
  "packages/contracts": ["zod"],
  "packages/corosync-conf": own("contracts"),
  "packages/core-config": own("contracts"),
  "packages/core-failover": own("contracts", "core-step"),
  "packages/core-maintenance": own("contracts"),
  "packages/core-membership": own("contracts"),
  "packages/core-notify": own("contracts"),
  "packages/core-quorum": own("contracts"),
  "packages/core-step": own("contracts"),
  "packages/core-vm": own("contracts", "core-step"),
  "packages/core-witness": own("contracts", "core-membership", "core-quorum"),
  "packages/runtime": [...own("contracts"), ...shellKit],
  // libvirt's definitions are XML.
  "packages/host": [...own("contracts"), ...shellKit, "@xmldom/"],
  "packages/queries": [...own("contracts", "corosync-conf", "journal-file", "runtime"), "zod"],
  "packages/cli": [
    ...own(
      "contracts",
      "corosync-conf",
      "core-maintenance",
      "host",
      "journal-file",
      "maintenance",
      "notify",
      "provision",
      "queries",
      "runtime",
      "sim",
      "supervisor",
    ),
    ...cores,
    ...["commander", "@bomb.sh/tab", "html-encoding-sniffer", "zod"],
  ],
  "packages/console": [...own("contracts", "journal-file", "queries"), "preact", "@preact/", "@novnc/novnc"],
  "packages/console-server": [
    ...own("contracts", "journal-file", "queries", "runtime"),
    "fastify",
    "fastify-type-provider-zod",
    "ws",
    "zod",
  ],
  "packages/journal-file": [...own("contracts"), "zod"],
  "packages/lab": [
    ...own("contracts", "corosync-conf", "journal-file", "queries", "runtime"),
    "commander",
    "tinyexec",
    "zod",
  ],
  "packages/maintenance": [
    ...own("contracts", "core-maintenance", "corosync-conf", "queries", "runtime"),
    "zod",
  ],
  "packages/notify": [
    ...own("contracts", "core-notify", "corosync-conf", "journal-file", "queries", "runtime"),
    "zod",
  ],
  "packages/provision": [...own("contracts", "corosync-conf", "queries", "runtime"), "zod"],
  "packages/sim": [
    ...own("contracts", "core-maintenance", "core-witness", "corosync-conf", "host"),
    ...cores,
    "zod",
  ],
  "packages/supervisor": own("contracts", "corosync-conf", "maintenance", "queries", "runtime"),
  "packages/testing": [],
  "services/config-distributor": [...serviceKit, ...own("core-config", "journal-file")],
  "services/failover-actuator": [...serviceKit, ...own("core-failover", "core-vm", "queries")],
  "services/journal": [
    ...own("console-server", "contracts", "journal-file", "notify", "queries", "runtime"),
    "fastify",
  ],
  // This package also contains the witness, which votes and therefore needs core-quorum.
  "services/membership": [...serviceKit, ...own("core-membership", "core-quorum", "core-witness")],
  "services/quorum-evaluator": [...serviceKit, ...own("core-quorum")],
};

type Manifest = Readonly<Partial<Record<"dependencies" | "devDependencies", Record<string, string>>>>;

const faults: string[] = [];
for (const group of ["packages", "services"]) {
  for (const name of readdirSync(join(root, group)).sort()) {
    const packageDirectory = `${group}/${name}`;
    const file = join(root, packageDirectory, "package.json");
    if (!existsSync(file)) continue;
    const mayUse = allowed[packageDirectory];
    if (mayUse === undefined) {
      faults.push(`${packageDirectory}: this room is not in the table of deploy/checks/dependencies.ts`);
      continue;
    }
    const { dependencies = {}, devDependencies = {} } = JSON.parse(readFileSync(file, "utf8")) as Manifest;
    // Tests may use any npm package. Of the workspace they may use only the test helpers and what the tested code may
    // use.
    const ownOfTests = Object.keys(devDependencies).filter(
      (dependency) => dependency.startsWith("@quorate/") && dependency !== "@quorate/testing",
    );
    for (const dependency of [...Object.keys(dependencies), ...ownOfTests].sort()) {
      if (
        !mayUse.some((entry) => (entry.endsWith("/") ? dependency.startsWith(entry) : dependency === entry))
      ) {
        const list = mayUse.join(", ") || "nothing";
        faults.push(
          `${packageDirectory}/package.json: ${dependency} is not for this room. It may use: ${list}`,
        );
      }
    }
  }
}

if (faults.length > 0) {
  process.stdout.write(`${faults.join("\n")}\n`);
  process.exitCode = 1;
}
