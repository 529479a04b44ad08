/** Answers the requests of `quorate storage test`. */
import { QuorateError } from "@quorate/contracts";
import type { StorageConfig } from "@quorate/host";
import type { Bus, BusSubscription } from "@quorate/runtime";
import type { Definitions } from "../inventory/definitions.ts";
import type { VmStorage } from "./vm-storage.ts";
import { diskUsers, type DiskUsersDeps } from "./disk-users.ts";

interface FenceTestDeps extends DiskUsersDeps {
  readonly storage: Pick<VmStorage, "host">;
  readonly definitions: Pick<Definitions, "find" | "storageConfig">;
}

export function serveFenceTest(bus: Bus, deps: FenceTestDeps): BusSubscription[] {
  const service = "failover-actuator";
  const { storage } = deps;
  return [
    bus.serve(service, "storage-find", async ({ name, mustBeActive }) => ({
      place: await storage.host.fenceTest().find(name, mustBeActive),
    })),
    bus.serve(service, "storage-survey", async ({ luns, scratch }) => ({
      survey: await storage.host.fenceTest().survey(luns, scratch, await diskUsers(deps)),
    })),
    bus.serve(service, "storage-test-step", async ({ scratch, step }) => {
      refuseListed(deps.definitions.storageConfig, scratch.luns);
      return { result: await storage.host.fenceTest().run(scratch, step) };
    }),
  ];
}

/** The command checks this too, but another one may have listed the LUN since. The test would undo its fences. */
function refuseListed(config: StorageConfig, luns: readonly string[]): void {
  const listed = luns.find((lun) => config.luns?.includes(lun) === true);
  if (listed === undefined) return;
  throw new QuorateError(
    "UNSAFE",
    `The LUN ${listed} is fenced by reservations already.`,
    "Use a scratch LUN.",
  );
}
