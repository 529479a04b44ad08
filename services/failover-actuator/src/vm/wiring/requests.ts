import type { Bus, BusSubscription } from "@quorate/runtime";
import { cancelMigration } from "../commands/cancel-migration.ts";
import { chooseImages } from "../commands/choose-images.ts";
import { confirmOff, masterTerm } from "../commands/confirm-off.ts";
import { describeDevices } from "../commands/describe-devices.ts";
import { describe } from "../commands/describe.ts";
import { discover } from "../commands/discover.ts";
import { exportVm } from "../commands/export.ts";
import { changeHold, holdLauncher } from "../commands/hold.ts";
import { planFor, planForDrain, planForNetwork } from "../commands/plan-failures.ts";
import { forecastDiskMove } from "../commands/move.ts";
import { answerPlanMoves } from "../commands/plan-moves.ts";
import { acceptProtection } from "../commands/protect.ts";
import { answerRelease } from "../commands/hand-back.ts";
import { serveCommands } from "../commands/serve-commands.ts";
import { serveFirmware } from "../firmware/commands.ts";
import { serveOffers } from "../offers/serve-offers.ts";
import { removeDefinition } from "../outside/remove-definition.ts";
import { replicatedVms } from "../replication/describe-replications.ts";
import { serveReplication } from "../replication/serve-replication.ts";
import { serveScreens } from "../screen/serve-screens.ts";
import { storageCatalog } from "../storage/describe-storages.ts";
import { serveFenceTest } from "../storage/serve-fence-test.ts";
import { featuresInUse, storedProofsInUse } from "../upgrade/features-in-use.ts";
import { serveVerification } from "../verification/serve-verification.ts";
import type { VmComponents } from "./components.ts";

/** Serves the VM requests of operators and of other nodes. */
export function serveVms(bus: Bus, components: VmComponents): BusSubscription[] {
  const service = "failover-actuator";
  const { definer } = components;
  const described = {
    ...components,
    replicatedVms: () => replicatedVms(components),
    featuresInUse: () => [
      ...featuresInUse(components.inventory, components.config().machines),
      ...storedProofsInUse(components.vmLoop.cluster),
    ],
  };
  return [
    bus.serve(service, "machines", ({ filter }) => describe(described, filter)),
    bus.serve(service, "machine-storages", ({ withCatalog }) => ({
      probes: components.storages.probes,
      ...(withCatalog ? { catalog: storageCatalog(components) } : {}),
    })),
    bus.serve(service, "machine-devices", async ({ vm }) => ({
      devices: await describeDevices(components, vm),
    })),
    ...serveCommands(bus, components),
    ...components.diskMoves.serve(),
    ...serveOffers(bus, components),
    ...serveFenceTest(bus, components),
    ...serveReplication(bus, components),
    ...serveVerification(bus, components),
    ...serveScreens(bus, components.hypervisor),
    ...serveFirmware(bus, components.firmware),
    bus.serve(service, "machine-discover", () => discover(components)),
    bus.serve(service, "machine-define", async (request) => {
      const answer = await definer.define(request);
      const undefines = request.undefine === true && components.vmLoop.host.config.followsTools !== true;
      const kept = undefines ? await removeDefinition(components, answer.vm, request) : [];
      return kept.length === 0 ? answer : { ...answer, warnings: [...(answer.warnings ?? []), ...kept] };
    }),
    bus.serve(service, "machine-define-check", (request) => definer.check(request)),
    bus.serve(service, "machine-choose-images", (request) => chooseImages(components, request)),
    bus.serve(service, "machine-hold", (request) => changeHold(components, request)),
    bus.serve(service, "machine-hold-launcher", ({ vm, id }) => holdLauncher(components, vm, id)),
    bus.serve(service, "machine-release", (request) => answerRelease(components, request)),
    bus.serve(service, "machine-protection", (request) => acceptProtection(components, request)),
    bus.serve(service, "machine-export", ({ vm, withFirmware }) => exportVm(components, vm, withFirmware)),
    bus.serve(service, "machine-cancel-move", (request) => cancelMigration(components, request)),
    bus.serve(service, "machine-definition", async ({ digest }) => {
      const { xml } = await components.definitions.get(digest, []);
      return { xml };
    }),
    bus.serve(service, "machine-confirm-off", (request) => confirmOff(bus, components, request)),
    bus.serve(service, "machine-plan", ({ down }) => planFor(components, down)),
    bus.serve(service, "machine-plan-arrival", (arrival) => {
      masterTerm(components);
      return components.vmLoop.master.planArrival(arrival);
    }),
    bus.serve(service, "machine-force-off", (request) => {
      components.vmLoop.toHost({ kind: "force-off", ...request });
      return {};
    }),
    bus.serve(service, "machine-plan-moves", ({ goal }) => answerPlanMoves(components, goal)),
    bus.serve(service, "machine-plan-disk-move", (order) => forecastDiskMove(components, order)),
    bus.serve(service, "machine-plan-drain", ({ node, undrained }) =>
      planForDrain(components, node, undrained),
    ),
    bus.serve(service, "machine-plan-network", (loss) => planForNetwork(components, loss)),
  ];
}
