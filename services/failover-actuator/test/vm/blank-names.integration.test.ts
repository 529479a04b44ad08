import { readFileSync } from "node:fs";
import { join } from "node:path";
import { vmSubject, VmReportSchema } from "@quorate/contracts";
import { until } from "@quorate/testing";
import { afterEach, beforeEach, expect, it } from "vitest";
import { configFor, definitionOf, type VmHost, VmSite, uuidOf } from "./support/vm-site.ts";

const NAME = "Home Server 1";
let site: VmSite;
beforeEach(async () => {
  site = new VmSite();
  await site.start();
});
afterEach(() => site.remove());

let sequence = 0;

/** Publishes a report from node 8 with these features, and resolves with node 4's next report. */
async function reportAfter(host: VmHost, features: string[]) {
  const zero = { term: 0, number: 0 };
  const report = {
    node: 8,
    incarnation: 1,
    adopted: zero,
    view: zero,
    copies: [],
    records: [],
    failures: [],
  };
  const rest = { memoryMib: 0, vcpus: 0, storageGone: [], features, sequence: (sequence += 1) };
  host.bus.publish(vmSubject(host.bus.clusterName, 8, "report"), VmReportSchema, { ...report, ...rest });
  const reports = () => host.components.vmLoop.cluster.reports;
  await until("node 8 is heard", () => reports()[8]?.features?.join() === features.join());
  const last = host.components.vmLoop.host.sequence;
  const { promise, resolve } = Promise.withResolvers<unknown>();
  const subscription = host.bus.subscribe(
    vmSubject(host.bus.clusterName, 4, "report"),
    VmReportSchema,
    (sent) => {
      // An older version does not read `unmanaged`.
      if (sent.sequence > last) resolve({ ...sent, unmanaged: undefined });
    },
  );
  const sent = await promise;
  subscription.unsubscribe();
  return JSON.stringify(sent);
}

it("an unmanaged domain with blanks in its name is reported only while all hosts accept that", async () => {
  const host = await site.host(4, configFor([4, 8]));
  host.publishQuorum({ members: [4], fenced: [8] });
  const guest = { name: NAME, uuid: uuidOf(1), xml: definitionOf(NAME, 1), answersShutdown: true };
  host.libvirt.guests.set(NAME, { ...guest, state: "running" });
  host.libvirt.changed();
  await until("it is seen", () => host.components.vmLoop.host.unmanagedDomains[NAME] !== undefined);
  expect(await reportAfter(host, [])).not.toContain(NAME);
  expect(await reportAfter(host, ["names-with-blanks"])).toContain(NAME);
  expect(await reportAfter(host, [])).not.toContain(NAME);
});

it("a VM with blanks in its name needs support on all hosts, and does not prevent a downgrade once it is forgotten", async () => {
  const host = await site.host(4, configFor([4, 8]));
  host.publishQuorum({ members: [4], fenced: [8] });
  const define = () => host.define(NAME, 1);
  await expect(define()).rejects.toMatchObject({ code: "DEFINITION_BROKEN" });
  await reportAfter(host, []);
  await expect(define()).rejects.toMatchObject({ code: "DEFINITION_BROKEN" });
  await reportAfter(host, ["names-with-blanks"]);
  await define();
  await until("it runs", () => host.isOpen(1) && host.state(NAME) === "running");
  expect((await host.ask()).featuresInUse).toMatchObject([{ feature: "names-with-blanks" }]);

  await host.setDesired(NAME, "undefined");
  await until("it is forgotten", () => host.components.vmLoop.host.vms[NAME]?.saved?.released != null);
  expect((await host.ask()).featuresInUse).toEqual([]);
  expect(await reportAfter(host, [])).not.toContain(NAME);
  // An older host's CLI queries the master, and rejects the whole response because of one such name.
  const { table, report, reports, blocked } = await host.ask();
  expect(JSON.stringify({ table, report, reports, blocked })).not.toContain(NAME);
  expect(readFileSync(join(host.stateDir, "machines/records.state"), "utf8")).toContain('"records":[]');
  await host.restart();
  expect(host.components.vmLoop.host.vms[NAME]?.record?.wanted).toBe("undefined");
});
