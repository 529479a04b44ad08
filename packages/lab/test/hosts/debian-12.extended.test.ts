import { afterAll, beforeAll, describe } from "vitest";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { describeVms } from "./vms.ts";
import { describeManual, NEW } from "./manual.ts";
import { startCluster } from "./stock-cluster.ts";

// The guests' kernel is Debian's for x86-64.
const hasGuests = process.arch === "x64";

let hosts: DebianHosts;

/** All Debian 12 tests share one test bed, because installing it takes as long as many of the tests. */
describe("Debian 12, set up by the manual", () => {
  beforeAll(async () => {
    hosts = await startCluster({ later: [NEW], guests: hasGuests ? 1 : 0 });
  });
  afterAll(() => hosts?.stop());

  describe("the manual's steps", () => {
    describeManual(() => hosts);
  });

  describe.runIf(hasGuests)("a VM by virt-install", () => {
    describeVms(() => hosts);
  });
});
