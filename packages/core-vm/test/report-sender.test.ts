import { describe, expect, it } from "vitest";
import { ReportSender } from "../src/index.ts";
import { mayAbridgeReport } from "../src/report-sender.ts";
import { running } from "./support/host-bench.ts";
import { emptyReport, MasterBench } from "./support/master-bench.ts";

describe("a report", () => {
  const sent = (
    sender: ReportSender,
    sequence: number,
    { memoryMib = 1, nowUs = 0, mayAbridge = true } = {},
  ) => sender.abridge({ ...emptyReport(2), memoryMib, sequence }, mayAbridge, nowUs)?.since ?? "body";

  it("is sent whole when it changes, in a mixed cluster, and twice a minute", () => {
    const sender = new ReportSender();
    expect([
      sent(sender, 1),
      sent(sender, 2),
      sent(sender, 3, { mayAbridge: false }),
      sent(sender, 4),
    ]).toEqual(["body", 1, "body", 1]);
    expect([
      sent(sender, 5, { nowUs: 30_000_000 }),
      sent(sender, 6, { memoryMib: 2 }),
      sent(sender, 7, { memoryMib: 2 }),
    ]).toEqual(["body", "body", 6]);
  });

  it("is sent whole once for all hosts that have missed it", () => {
    const sender = new ReportSender();
    expect([sent(sender, 1), sent(sender, 2), sender.want(2), sent(sender, 3)]).toEqual([
      "body",
      1,
      true,
      "body",
    ]);
    expect([sender.want(2), sent(sender, 4), sender.want(undefined), sent(sender, 5)]).toEqual([
      false,
      1,
      true,
      "body",
    ]);
  });

  it("is abridged only under a lease, while all members report that they understand it", () => {
    const [host, master] = [running(), new MasterBench()];
    master.nowUs = host.nowUs;
    const isAbridged = (nodes: number[]) => {
      master.advance(nodes, 4_000_000);
      host.run(master.nowUs - host.nowUs);
      return mayAbridgeReport(host.state, master.state, master.nowUs);
    };
    expect([isAbridged([1, 2, 3]), isAbridged([1, 2])]).toEqual([true, false]);
    master.fence(3);
    expect(isAbridged([1, 2])).toBe(true);
    expect(
      mayAbridgeReport({ ...host.state, voidUntilUs: master.nowUs, grant: null }, master.state, master.nowUs),
    ).toBe(false);
  });
});
