/**
 * Cluster addresses in other subnets than the hosts, whose own default route leads nowhere. A client behind a router
 * gets an answer only while the master has the gateway.
 */
import { beforeAll, beforeEach, describe, expect, it } from "vitest";
import { createOutsider } from "../../src/chaos/router.ts";
import { commandAt, inNamespaces, tryCommand } from "../../src/command.ts";
import { SERVICE_PORT } from "../../src/configuration.ts";
import { DEFAULT_TOPOLOGY } from "../../src/index.ts";
import { waitUntil } from "../../src/processes.ts";
import { bridgeOf, ipBatch } from "../../src/switch.ts";
import { LIMIT_MS, ProductLab } from "../product-lab.ts";

const ADDRESSES = ["192.0.2.10", "fd02::10"];
const PARTNERS = ["10.8.0.1", "fd08::1"];
const GATEWAYS = ["gateway: 192.0.2.1", "gateway: fe80::1"];
const ROUTES = ["route {\nto: 10.8.0.0/16\n}", "route {\nto: fd08::/48\n}"];
const OWN_ROUTES = "ip route add default via 172.31.223.254; ip -6 route add default via fe80::254 dev vmbr0";
const ENTRIES = "ip route show table all proto 113; (ip rule; ip -6 rule) | grep 'proto 113' || true";
const ALL_ENTRIES = 8;

describe("cluster addresses with a gateway and a route", () => {
  let product: ProductLab;
  let client: number;
  let original: string;

  beforeAll(async () => {
    const topology = { ...DEFAULT_TOPOLOGY, tokenMs: 3000 };
    product = await ProductLab.up("routes", topology);
    const { lab } = product;
    const [router, behind] = [await createOutsider(lab, "router"), await createOutsider(lab, "none")];
    client = behind.pid;
    await ipBatch(lab.switchPid(), [
      `link add router up master ${bridgeOf(0)} type veth peer name eth0 netns ${router.pid}`,
    ]);
    await commandAt(router.pid, ["sysctl", "-w", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1"]);
    await ipBatch(router.pid, [
      `link add eth1 up type veth peer name eth0 netns ${client}`,
      "link set eth0 up",
      "link set lo up",
      ...["192.0.2.1/24", "fd02::1/64 nodad", "fe80::1/64 nodad"].map(
        (each) => `address add ${each} dev eth0`,
      ),
      ...["198.51.100.1/24", "fd77::1/64 nodad", "fe80::1/64 nodad"].map(
        (each) => `address add ${each} dev eth1`,
      ),
      ...PARTNERS.map((each) => `address add ${each} dev lo`),
    ]);
    await ipBatch(client, [
      "link set eth0 up",
      ...["198.51.100.7/24", "fd77::7/64 nodad"].map((each) => `address add ${each} dev eth0`),
      "route add default via 198.51.100.1",
      "route add ::/0 via fd77::1",
    ]);
    await product.converged();
    for (const id of product.ids) await product.shell(id, OWN_ROUTES);
    original = await product.shell(2, "cat /etc/quorate/cluster.conf");
    return async () => {
      for (const outsider of [behind, router]) await outsider[Symbol.asyncDispose]();
      await product.down();
    };
  });

  beforeEach(({ onTestFailed }) => {
    onTestFailed(() => void process.stderr.write(`${product.logTails()}\n`));
  });

  async function apply(id: number, ...parts: (readonly string[])[]) {
    const sections = ADDRESSES.map(
      (address, at) =>
        `cluster_ip {\naddress: ${address}\n${parts.map((part) => `${part[at]}\n`).join("")}}\n`,
    );
    const script = 'printf %s "$0" > /tmp/new.conf && quorate config apply /tmp/new.conf';
    return product.lab.exec(id, ["sh", "-c", script, original + sections.join("")], LIMIT_MS);
  }

  async function eventually(isSo: () => Promise<boolean>): Promise<void> {
    expect(await waitUntil(isSo, LIMIT_MS, 200)).toBe(true);
  }

  /** Counts the cluster addresses at which the client reaches the service. */
  async function reached(): Promise<number> {
    const urls = ADDRESSES.map(
      (each) => `http://${each.includes(":") ? `[${each}]` : each}:${SERVICE_PORT}/`,
    );
    const curl = (url: string) =>
      tryCommand(inNamespaces(client, "network", ["curl", "--noproxy", "*", "-fsm", "1", url]));
    return (await Promise.all(urls.map(curl))).filter(({ code }) => code === 0).length;
  }

  async function entries(id: number): Promise<number> {
    return (await product.shell(id, ENTRIES)).split("\n").length - 1;
  }

  async function expectOnlyOn(master: number, others: readonly number[]): Promise<void> {
    await eventually(async () => (await entries(master)) === ALL_ENTRIES && (await reached()) === 2);
    // The router knows no way back to the hosts' own addresses, so an answer shows the source.
    for (const partner of PARTNERS) await product.shell(master, `ping -c 1 -w 5 ${partner}`);
    for (const id of others) await eventually(async () => (await entries(id)) === 0);
  }

  async function master(): Promise<number> {
    await product.converged();
    return (await product.status(2))?.leader ?? 0;
  }

  it("answer the client only once they have the gateway", async () => {
    expect(await apply(2)).toMatchObject({ code: 0, stderr: "" });
    await eventually(async () => (await product.shell(4, "ip address")).includes("fd02::10"));
    await product.converged();
    expect(await reached()).toBe(0);
    expect(await apply(2, GATEWAYS, ROUTES)).toMatchObject({ code: 0, stderr: "" });
    await expectOnlyOn(4, [2, 8]);
    const status = JSON.parse((await product.quorate(4, "status", "--json")).stdout) as unknown;
    expect(status).toMatchObject({
      clusterIp: { routes: Array.from({ length: 4 }, () => ({ state: "present" })) },
    });
  });

  it("stay while a route cannot be added, which status and why explain", async () => {
    expect(await apply(2, GATEWAYS, ROUTES, ["route {\nto: default\n}", ""])).toMatchObject({
      code: 0,
      stderr: "",
    });
    await product.until(4, ({ degraded }) => degraded.some(({ code }) => code === "ROUTE_FAILED"));
    await eventually(async () =>
      (await product.quorate(4, "why", "--json")).stdout.includes("own default route"),
    );
    await expectOnlyOn(4, [2, 8]);
    expect(await apply(2, GATEWAYS, ROUTES)).toMatchObject({ code: 0, stderr: "" });
    await product.converged();
  });

  it("have their routes after the failover-actuator was killed", async () => {
    await product.lab.signalNamed(4, "failover-actuator", "SIGKILL");
    await expectOnlyOn(await master(), []);
    expect((await product.quorate(4, "master", "move", "4")).code).toBe(0);
  });

  it("get their routes back after these were deleted", async () => {
    await product.shell(
      4,
      "for f in -4 -6; do ip $f route flush table all proto 113; ip $f rule del prio 32701; done",
    );
    await expectOnlyOn(4, []);
  });

  it("take them along in a handover", async () => {
    expect((await product.quorate(4, "master", "move", "8")).code).toBe(0);
    await expectOnlyOn(8, [2, 4]);
  });

  it("leave a frozen master its own routes, and nothing else once it has thawed", async () => {
    await product.converged();
    await product.lab.freeze(8);
    const paths = ["198.51.100.7", "fd77::7", ...PARTNERS]
      .map((target) => `ip route get ${target}`)
      .join(";");
    const ownPaths = async () => {
      const output = await commandAt(product.lab.host(8).init?.pid ?? 0, ["sh", "-c", paths]);
      return output.match(/via (172\.31\.223\.254|fe80::254) /g)?.length;
    };
    expect(await ownPaths()).toBe(2);
    await eventually(async () => (await ownPaths()) === 4);
    await product.lab.thaw(8);
    await expectOnlyOn(await master(), [8]);
  });

  it("still answer the client after the master's power was cut", async () => {
    expect((await product.quorate(4, "master", "move", "4")).code).toBe(0);
    await expectOnlyOn(4, [2, 8]);
    await eventually(async () =>
      /nodeid: 4\s+prio: 100/.test((await product.quorate(2, "config", "show")).stdout),
    );
    await product.lab.kill(4);
    const { leader } = await product.until(2, (status) => status.leader === 2 || status.leader === 8);
    await expectOnlyOn(leader ?? 0, [leader === 2 ? 8 : 2]);
  });

  it("lose their routes when the configuration does, and the hosts keep their own", async () => {
    // A new master takes the highest priority, and `config apply` refuses to overwrite a concurrent change.
    await eventually(async () => {
      const { stdout } = await product.quorate(2, "config", "show");
      return !/nodeid: 4\s+prio: 100/.test(stdout);
    });
    expect(await apply(2)).toMatchObject({ code: 0, stderr: "" });
    await eventually(async () => (await entries(2)) + (await entries(8)) === 0);
    expect(await product.shell(2, "ip route show default; ip -6 route show default")).toMatch(
      /223\.254.*fe80::254/s,
    );
  });
});
