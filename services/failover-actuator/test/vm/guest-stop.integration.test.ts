import { until } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { configFor, VMS_CONFIG, VmSite } from "./support/vm-site.ts";

it("a VM that ignores a shutdown runs on, also when its restart is withdrawn, until it is forced off", async () => {
  const site = new VmSite();
  await site.start();
  onTestFinished(() => site.remove());
  const host = await site.host(4, configFor([4], { machines: { ...VMS_CONFIG, stopsWait: true } }));
  host.publishQuorum({});
  await host.define("deaf", 1);
  const instance = () => host.components.inventory.reports[0]?.copies[0];
  await until("it runs", () => instance()?.state === "running" && host.isOpen(1));
  const target = { vm: "deaf", placement: instance()?.placement ?? { term: 0, number: 0 } };
  await host.bus.request("failover-actuator", "machine-restart-instance", 4, target, 5000);
  await until("it is asked", () => instance()?.stopping !== undefined);
  await host.bus.request("failover-actuator", "machine-cancel-move", 4, target, 5000);
  await until("it is no longer asked", () => instance()?.stopping === undefined);
  expect((await host.ask()).refusedMoves).toMatchObject([{ vm: "deaf", isCancelled: true }]);
  await host.setDesired("deaf", "stopped");
  await until("it is asked again", () => instance()?.stopping !== undefined);
  expect(instance()).toMatchObject({ state: "running", placement: target.placement });
  await host.bus.request("failover-actuator", "machine-force-off", 4, target, 5000);
  await until("it is gone", () => instance() === undefined && host.state("deaf") === "none");
  expect((await host.ask()).report?.forcedOff).toMatchObject([target]);
});
