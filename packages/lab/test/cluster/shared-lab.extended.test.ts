import { beforeAll, beforeEach, describe } from "vitest";
import { DEFAULT_TOPOLOGY } from "../../src/index.ts";
import { describeFlood } from "./shared-lab/flood.ts";
import { describeLostQuorum } from "./shared-lab/lost-quorum.ts";
import { describeNewAddress } from "./shared-lab/new-address.ts";
import { describeRepairs } from "./shared-lab/repairs.ts";
import { describeWhy } from "./shared-lab/why.ts";
import { ProductLab } from "../product-lab.ts";

const TEST_LIMIT_MS = 240_000;

let product: ProductLab;

/**
 * All tests that need only three plain hosts share one lab, because a cluster takes as long to start as many of the
 * tests.
 */
describe("three hosts", { timeout: TEST_LIMIT_MS }, () => {
  beforeAll(async () => {
    product = await ProductLab.up("hosts", DEFAULT_TOPOLOGY);
    return () => product.down();
  }, TEST_LIMIT_MS);

  beforeEach(({ onTestFailed }) => {
    onTestFailed(() => {
      process.stderr.write(`${product.logTails()}\n`);
    });
  });

  describe("the product repairs outside changes", () => {
    describeRepairs(() => product);
  });

  describe("why, on real hosts", () => {
    describeWhy(() => product);
  });

  // It kills processes, which `why` would report in the tests above.
  describe("a master under a flood", () => {
    describeFlood(() => product);
  });

  describe("a host", () => {
    describeNewAddress(() => product);
  });

  describe("a lost quorum", () => {
    describeLostQuorum(() => product);
  });
});
