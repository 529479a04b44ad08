import { describe, expect, it } from "vitest";
import { stalledConnections } from "../../src/hypervisor/migration-connections.ts";

function line({ port = 49152, waiting = 2_500_000, acknowledged = 1000, owner = "" } = {}): string {
  return `ESTAB 0 ${waiting} 10.0.0.2:40100 10.0.0.8:${port} timer:(on,1.2sec,3) ${owner}ino:71 sk:2 <-> cubic bytes_acked:${acknowledged} segs_out:9\n`;
}

describe("the connections of live migrations", () => {
  it("only the stalled one of two to the same host is reset", () => {
    const before = line() + line({ port: 49153 });
    const after = line() + line({ port: 49153, acknowledged: 1001 });
    expect(stalledConnections(before, after)).toEqual(["src 10.0.0.2:40100 and dst 10.0.0.8:49152"]);
  });

  it("that of the relay is reset, which has a user of its own, and no other", () => {
    const listing = line({ owner: "uid:997 " }) + line({ port: 49153, owner: "uid:64055 " });
    expect(stalledConnections(listing, listing, 997)).toEqual(["src 10.0.0.2:40100 and dst 10.0.0.8:49152"]);
  });

  it.each([
    ["is idle", line({ waiting: 0 }), line({ waiting: 0 })],
    ["has just begun to send", line({ waiting: 0 }), line()],
    ["is new", "", line()],
    ["belongs to a VM's disk", line({ owner: "uid:64055 " }), line({ owner: "uid:64055 " })],
  ])("one that %s is kept", (_, before, after) => {
    expect(stalledConnections(before, after)).toEqual([]);
  });
});
