import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { hostDir, namedProcess } from "../../src/host.ts";
import { waitUntil } from "../../src/processes.ts";
import { install, type Release } from "../../src/releases.ts";
import { LIMIT_MS, type ProductLab } from "../product-lab.ts";

/** The released `quorate upgrade` stops at any new code under `degraded`, so there must be none afterwards. */
export async function changeVersion(
  product: ProductLab,
  id: number,
  version: Release | "checkout",
): Promise<void> {
  const actuator = () => namedProcess(product.lab.host(id), "failover-actuator")?.pid;
  const log = join(hostDir(product.lab.record(), id), "log", "host.log");
  // Older versions know neither membership's login nor the nats-server's user, and must not make either exit.
  const exits = () => readFileSync(log, "utf8").match(/(?:membership|nats-server) ended.*/g);
  const [before, exitsBefore] = [actuator(), exits()];
  await install(product.lab, id, version);
  const isRenewed = async () =>
    ![before, undefined].includes(actuator()) &&
    (await product.lab.exec(id, ["test", "-e", "/run/quorate/renewing"])).code !== 0;
  expect(await waitUntil(isRenewed, LIMIT_MS, 200)).toBe(true);
  await product.converged();
  expect(exits()).toEqual(exitsBefore);
}
