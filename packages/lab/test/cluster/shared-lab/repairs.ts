/** Tests that the product repairs changes that others make on the master's host. */
import { readFileSync } from "node:fs";
import { beforeAll, expect, it } from "vitest";
import { type Observer, VIP } from "../../../src/index.ts";
import { isManagedService, processesOfHost } from "../../../src/processes.ts";
import {
  type EventLog,
  holders,
  LIMIT_MS,
  type ProductLab,
  type ConvergedCluster,
} from "../../product-lab.ts";

let product: ProductLab;

export function describeRepairs(bed: () => ProductLab): void {
  let observer: Observer;
  let events: EventLog;
  let start: ConvergedCluster;

  beforeAll(async () => {
    product = bed();
    start = await product.converged();
    observer = await product.observer();
    events = await product.events(start.master);
  });

  /** Waits for the master's repair event, and then for the service to answer at the address. */
  async function repaired(mark: number, what: string): Promise<void> {
    await events.next(
      mark,
      `repair of ${what}`,
      ({ nodeid, type, data }) =>
        nodeid === start.master && type === "quorate.v1.failover.repaired" && data.new === what,
    );
    await product.serves(start.master, VIP);
  }

  async function stillTheSame(): Promise<void> {
    const { master, term, view } = await product.converged();
    expect({ master, term, view }).toEqual({ master: start.master, term: start.term, view: start.view });
  }

  it("an address that was removed from its interface", async () => {
    const observed = observer.observe();
    const mark = events.mark();
    await product.shell(start.master, `ip address delete ${VIP}/24 dev vmbr0`);
    await repaired(mark, VIP);
    expect(await product.shell(start.master, "ip -oneline address show dev vmbr0")).toContain(` ${VIP}/24 `);
    await stillTheSame();
    expect(holders(observed)).toEqual([`${start.master} ${VIP}`]);
    observed.close();
  });

  it("a gate whose rules were flushed: it is reloaded closed, then opened for the length of the lease", async () => {
    const observed = observer.observe();
    const mark = events.mark();
    await product.shell(start.master, "nft flush ruleset");
    await repaired(mark, "loaded");
    const after = events.heard.findIndex(
      ({ event }, index) => index >= mark && event.type === "quorate.v1.failover.repaired",
    );
    await events.next(after, "the gate opened", ({ type }) => type === "quorate.v1.failover.gate_opened");
    await product.serves(start.master, VIP);
    const element = new RegExp(`${VIP.replaceAll(".", "\\.")} timeout \\S+ expires \\S+`);
    expect(await product.shell(start.master, "nft list table ip quorate")).toMatch(element);
    await stillTheSame();
    expect(observed.report().dualMs).toBe(0);
    observed.close();
  });

  it("a lock file that was deleted", async () => {
    const before = await product.shell(start.master, "cat /run/quorate/service.lock");
    const mark = events.mark();
    await product.shell(start.master, "rm /run/quorate/service.lock");
    await repaired(mark, "lock");
    expect(await product.shell(start.master, "cat /run/quorate/service.lock")).toBe(before);
    await stillTheSame();
  });

  it("a managed service that was killed", async () => {
    const initPid = product.lab.host(start.master).init?.pid ?? 0;
    const service = () => processesOfHost(initPid).find(isManagedService)?.pid ?? 0;
    const before = service();
    expect(before).toBeGreaterThan(0);
    const mark = events.mark();
    process.kill(before, "SIGKILL");
    await repaired(mark, "managed service");
    const ready = ({ type }: { type: string }) => type === "quorate.v1.failover.service_ready";
    await events.next(mark, "the service ready", ready);
    expect(readFileSync(`/proc/${service()}/cmdline`, "utf8")).toContain("service.mjs");
    expect(service()).not.toBe(before);
    await stillTheSame();
  });

  it("and without quorum releases everything, reports that with the data's age, and recovers", async () => {
    const { master, slaves } = start;
    const observed = observer.observe();
    const mark = events.mark();
    const others = (seen: { kind: string; host: number }) =>
      seen.host !== master && (seen.kind === "icmp-reply" || seen.kind === "arp-reply");
    const taken = observer.waitFor(others, LIMIT_MS);
    await product.lab.partition(slaves);
    // A client on the node itself still receives events.
    await events.next(
      mark,
      "the suspension",
      ({ nodeid, type, data }) =>
        nodeid === master && type === "quorate.v1.quorum.role_changed" && data.new === "suspended",
    );
    const alone = await product.until(
      master,
      ({ role, clusterIp, service }) =>
        role === "suspended" && clusterIp.state === "absent" && service.state === "stopped",
    );
    expect(alone).toMatchObject({
      leader: null,
      quorate: "no",
      clusterIp: { gate: "shut" },
      degraded: expect.arrayContaining([expect.objectContaining({ code: "suspended" })]),
      ages: { quorum: expect.any(Number), peers: expect.any(Number), report: expect.any(Number) },
    });
    expect(await product.shell(master, "ip -oneline address show")).not.toContain(`${VIP}/`);
    const text = await product.quorate(master, "status");
    expect(text.code).toBe(0);
    expect(text.stdout).toMatch(/^CRITICAL: /);
    expect(text.stdout).toContain("[suspended]");
    expect((await product.quorate(master, "quorum", "-s")).code).toBe(2);
    const next = await taken;
    expect(slaves).toContain(next?.host);
    await product.lab.heal();
    const converged = await product.converged();
    expect(converged.term).toBeGreaterThan(start.term);
    await product.serves(converged.master, VIP);
    expect(observed.report().dualMs).toBe(0);
    observed.close();
  });
}
