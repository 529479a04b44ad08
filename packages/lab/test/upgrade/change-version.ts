import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { hostDir, namedProcess } from "../../src/host.ts";
import { waitUntil } from "../../src/processes.ts";
import { install, type Release } from "../../src/releases.ts";
import { LIMIT_MS, type ProductLab } from "../product-lab.ts";

/**
 * Installs a version on these hosts, which take turns to restart their processes. The release's `quorate upgrade` stops at
 * any new code under `degraded`, so there must be none afterwards.
 */
export async function changeVersion(
  product: ProductLab,
  ids: readonly number[],
  version: Release | "checkout",
): Promise<void> {
  await Promise.all(ids.map((id) => replacePrograms(product, id, version)));
  await product.converged();
}

async function replacePrograms(
  product: ProductLab,
  id: number,
  version: Release | "checkout",
): Promise<void> {
  const actuator = () => namedProcess(product.lab.host(id), "failover-actuator")?.pid;
  const log = join(hostDir(product.lab.record(), id), "log", "host.log");
  // The version change must not make membership or the nats-server exit, for example over a refused login.
  const exits = () => readFileSync(log, "utf8").match(/(?:membership|nats-server) ended.*/g);
  const [before, exitsBefore] = [actuator(), exits()];
  await install(product.lab, id, version);
  const isRenewed = async () =>
    ![before, undefined].includes(actuator()) &&
    (await product.lab.exec(id, ["test", "-e", "/run/quorate/renewing"])).code !== 0;
  expect(await waitUntil(isRenewed, 2 * LIMIT_MS, 200)).toBe(true);
  expect(exits()).toEqual(exitsBefore);
}
