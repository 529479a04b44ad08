/** Reads the interfaces that users' programs rely on, so that those of two versions can be compared. */
import { breakingChanges, HEALTH_PORTS, type Json } from "@quorate/contracts";
import { expect } from "vitest";
import { LIMIT_MS, type ProductLab } from "../product-lab.ts";

/** The commands that print JSON, by the name of their snapshot in packages/contracts/test/released. */
export const JSON_COMMANDS = {
  "status.json": "status",
  "nodes.json": "nodes",
  "quorum.json": "quorum",
  "config-show-effective.json": "config show --effective",
  "drill-list.json": "drill --list",
  "keys.json": "keys",
  "links.json": "links",
  "plan.json": "plan",
  "token-list.json": "token list",
  "vm-discover.json": "vm discover",
  "group-list.json": "group list",
  "rebalance.json": "rebalance --dry-run",
  "storage-list.json": "storage list",
  "vm-list.json": "vm list",
  "vm-show-vm1.json": "vm show vm1",
  "plan-if.json": "plan --if 'node 4 down'",
};

/** Fields that vary between runs or hold English text. Only their type is compared; all others must keep their value. */
export const VARYING = new Set([
  ...["term", "bootId", "masterMs", "nodeMs", "promise", "sinceMs", "lastHeardMs", "lossPercent", "ageMs"],
  ...["ages", "summary", "message", "detail", "reason", "orderedWithinMs", "number", "placement"],
  ...["storedAt", "wasOut", "sentence", "endurance", "hosts"],
]);

/** `featuresInUse` is there only while the cluster uses something that the release before the running one lacks. */
export const withoutFeatures = (key: string, value: unknown) => (key === "featuresInUse" ? undefined : value);

/** Runs a script with the `quorate` of the version that this host has. */
export function withOwnVersion(product: ProductLab, id: number, script: string): Promise<string> {
  return product.shell(id, `PATH=/etc/quorate/program/packages/cli/bin:$PATH; ${script}`);
}

/** Reads the commands' JSON, the answers of the health ports, and the metrics' types, by command line or URL. */
export async function readInterfaces(product: ProductLab, id: number): Promise<Record<string, Json>> {
  const run = (script: string) => withOwnVersion(product, id, script);
  const commands = Object.values(JSON_COMMANDS).map((command) => `quorate ${command} --json`);
  const ports = Object.values(HEALTH_PORTS).map((port) => `curl -fsS --max-time 10 http://127.0.0.1:${port}`);
  const routes = ports.flatMap((curl) => ["livez", "readyz", "version"].map((path) => `${curl}/${path}`));
  // The package's preinst reads this one.
  routes.push(`curl -fsS --max-time 20 http://127.0.0.1:${HEALTH_PORTS.journal}/api/v1/versions`);
  const metrics = [...ports.map((curl) => `${curl}/metrics`), "quorate metrics"];
  // A new process may still be waiting for its port.
  await expect.poll(() => run(routes.join(" && ")), { timeout: LIMIT_MS }).toBeTruthy();
  const interfaces: Record<string, Json> = {};
  for (const script of [...commands, ...routes])
    interfaces[script] = JSON.parse(await run(script), withoutFeatures);
  for (const script of metrics) interfaces[script] = (await run(script)).match(/^# TYPE .*/gm) ?? [];
  return interfaces;
}

/** Lists what a program that was written for `old` would miss in `now`. */
export function changesBetween(old: Json, now: Json): string[] {
  return breakingChanges(old, now, new Set([...VARYING, "version", "facts"]));
}
