import { afterAll, beforeAll, describe } from "vitest";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { describeVms } from "./machines.ts";
import { describeManual, NEW } from "./manual.ts";
import { startCluster } from "./stock-cluster.ts";

// The guests' kernel is Debian's for x86-64.
const hasGuests = process.arch === "x64";

let hosts: DebianHosts;

/** One bed for all that is tried on Debian 12: installing it takes as long as many a test. */
describe("Debian 12, set up by the manual", () => {
  beforeAll(async () => {
    hosts = await startCluster({ later: [NEW], guests: hasGuests ? 1 : 0 });
  });
  afterAll(() => hosts?.stop());

  describe("the manual's steps", () => {
    describeManual(() => hosts);
  });

  describe.runIf(hasGuests)("a machine by virt-install", () => {
    describeVms(() => hosts);
  });
});
