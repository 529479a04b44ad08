import { execFile } from "node:child_process";
import { createServer } from "node:net";
import { promisify } from "node:util";
import { printDocument, readClusterConfig } from "@quorate/corosync-conf";
import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import {
  connectProbeScript,
  checkCluster,
  clusterOf,
  hostOf,
  type Member,
  readConnectProbe,
  readVmPlan,
} from "../src/index.ts";
import type { HostFacts } from "../src/plan/inspect/facts.ts";
import { runningHosts, withInterface, withRings } from "./hosts.ts";

type Checked = Parameters<typeof checkCluster>[0];

/** A certificate that expired on the first day of 2020. */
const ENDED = `-----BEGIN CERTIFICATE-----
MIIBUjCCAQSgAwIBAgIQc4WmMdZONi4pbv7K+Wk5VDAFBgMrZXAwEjEQMA4GA1UE
AwwHYyBob3N0czAeFw03MDAxMDEwMDAwMDBaFw0yMDAxMDEwMDAwMDBaMAwxCjAI
BgNVBAMMAWMwKjAFBgMrZXADIQDoKY/hIZiLF0+KtJ4G5zP+PRy4nC+GtoE4g+ls
5iDM66N2MHQwDAYDVR0TAQH/BAIwADAOBgNVHQ8BAf8EBAMCB4AwHQYDVR0lBBYw
FAYIKwYBBQUHAwEGCCsGAQUFBwMCMB8GA1UdIwQYMBaAFBtmZ6zc1VzE9TbsOfvL
hvEySByaMBQGA1UdEQQNMAuCCWxvY2FsaG9zdDAFBgMrZXADQQBLbGKB6ZEPed5U
alsZLipuYuLYeUTSE7aDhuplWUSXq9QDMvdbIFTWYBrAoMnHp0euI+RKuJDfItDZ
kyLjZ9gJ
-----END CERTIFICATE-----
`;

const onTwoNetworks = (names?: string[]) => withInterface(runningHosts(), ["eth1", "10.1.0.#/24"], names);
const onTwoRings = (names?: string[]) => withRings(onTwoNetworks(names), ["10.1.0.0/24"]);

/** Returns the input of the check for a three-host cluster with two rings after `change`. */
function checkedAfter(change: (hosts: Map<string, HostFacts>) => void = () => undefined): Checked {
  const hosts = onTwoRings();
  change(hosts);
  return checkedOn(hosts);
}

function checkedOn(hosts: Map<string, HostFacts>): Checked {
  const cluster = clusterOf(hosts);
  if ("isFatal" in cluster) throw new Error(cluster.what);
  const members = cluster.config.nodes.map((node): Member => {
    const host = hostOf(cluster, node, hosts);
    const facts = hosts.get(host ?? "") ?? null;
    return { node, host: host ?? `10.0.0.${node.id}`, facts, problem: facts === null ? "no route" : null };
  });
  return { cluster, members, calls: new Map(), plans: [] };
}

function edited(name: string, change: (facts: HostFacts) => Partial<HostFacts>) {
  return (hosts: Map<string, HostFacts>) => {
    const facts = hosts.get(name);
    if (facts !== undefined) hosts.set(name, { ...facts, ...change(facts) });
  };
}

describe("the check of a running cluster", () => {
  it("finds nothing in a healthy cluster", () => {
    expect(checkCluster(checkedAfter())).toEqual([]);
    expect(checkCluster(checkedAfter(edited("b", () => ({ drbdModule: "8.4.11" }))))).toEqual([]);
  });

  it.each<[string, (hosts: Map<string, HostFacts>) => void]>([
    [
      "b has no link on vmbr0",
      edited("b", ({ interfaces }) => ({
        interfaces: interfaces.map((each) => ({ ...each, hasCarrier: false })),
      })),
    ],
    ["b lacks dmsetup", edited("b", () => ({ lacksMapper: true }))],
    ["b has the module of DRBD 9.2.8", edited("b", () => ({ drbdModule: "9.2.8" }))],
    ["b has no interface vmbr0", edited("b", () => ({ interfaces: [] }))],
    ["c has 100 MB free in /var/lib", edited("c", () => ({ freeKb: { "/var/lib": 100 * 1024 } }))],
    [
      "a would not start Quorate after a reboot",
      edited("a", ({ units }) => ({
        units: { ...units, quorate: { isThere: true, isActive: true, isEnabled: false } },
      })),
    ],
    [
      "b starts vmmgr.service at every boot",
      edited("b", ({ units }) => ({
        units: { ...units, vmmgr: { isThere: true, isActive: false, isEnabled: true } },
      })),
    ],
    ["b has other keys than a", edited("b", () => ({ keys: "others" }))],
    [
      "b finds that a computer with the MAC address 02:00:00:00:00:99",
      edited("b", () => ({ claim: "02:00:00:00:00:99" })),
    ],
    [
      "a says: Ring 1 is down",
      edited("a", ({ status }) => ({
        status:
          status === null
            ? null
            : {
                ...status,
                degraded: [{ code: "link_down", message: "Ring 1 is down.", remedy: "its cable" }],
              },
      })),
    ],
  ])("names the host and what is wrong: %s", (what, change) => {
    const [finding, ...more] = checkCluster(checkedAfter(change));
    expect(`${finding?.host} ${finding?.what}`).toContain(what);
    expect(finding).toMatchObject({ isFatal: true, remedy: expect.stringMatching(/./) });
    expect(more).toEqual([]);
  });

  it("notes STP on a bridge that leads out of a host with VMs", () => {
    const stpBridges = ["vmbr0", "virbr0"].map((name) => ({ name, delayS: 30 }));
    const unit = { isThere: true, isActive: true, isEnabled: true };
    const checked = checkedAfter(
      edited("b", ({ interfaces, units }) => {
        const [card = expect.unreachable()] = interfaces;
        const bridge = (name: string, lower: string[]) => ({ ...card, name, kind: "bridge" as const, lower });
        const others = interfaces.filter(({ name }) => name !== "vmbr0");
        return {
          stpBridges,
          units: { ...units, libvirtd: unit, "quorate-gates": unit },
          interfaces: [
            bridge("vmbr0", ["eth0"]),
            { ...card, name: "eth0", kind: "plain", lower: [], addresses: [] },
            { ...bridge("virbr0", []), addresses: [] },
            ...others,
          ],
        };
      }),
    );
    const read = readClusterConfig(
      `${printDocument(checked.cluster.document)}machines {\n}\n`,
      "cluster.conf",
    );
    if (!read.ok) throw new Error("the file is refused");
    const findings = [checked.cluster.config, read.config].map((config) =>
      checkCluster({ ...checked, cluster: { ...checked.cluster, config } }).filter(({ remedy }) =>
        remedy.includes("stp_state"),
      ),
    );
    expect(findings).toMatchObject([[], [{ host: "b", what: mentioning("vmbr0", "30 s"), isFatal: false }]]);
  });

  it("notes on which hosts the console certificate has expired or is missing", () => {
    const checked = checkedAfter((hosts) => {
      edited("a", () => ({ consoleCertificate: ENDED }))(hosts);
      edited("b", () => ({ consoleCertificate: ENDED }))(hosts);
    });
    expect(checkCluster(checked).map(({ host, what, isFatal }) => [host, what, isFatal])).toEqual([
      ["a", "has a certificate of the console that has expired", false],
      ["b", "has a certificate of the console that has expired", false],
      ["c", "lacks the certificate that the console has on other hosts", false],
    ]);
  });

  it("reports that one more failure would stop the cluster when a host is down", () => {
    const checked = checkedAfter((hosts) => {
      hosts.delete("c");
      for (const [name, facts] of hosts) {
        if (facts.status !== null)
          hosts.set(name, { ...facts, status: { ...facts.status, members: [1, 2] } });
      }
    });
    expect(checkCluster(checked).map(({ what }) => what)).toEqual([
      "could not be checked: no route",
      "If one more host fails, everything stops: 2 of 3 votes are present and 2 are needed.",
    ]);
  });

  it("passes on a gap in a VM's fencing once, whether it is listed as degraded already or not", () => {
    const gap = { vm: "web", message: "web uses a portal.", remedy: "Name it." };
    const reporting = (name: string, degraded: boolean) =>
      edited(name, ({ status }) => ({
        status: status && {
          ...status,
          fencingNotes: [gap],
          degraded: degraded ? [{ code: "X", ...gap }] : [],
        },
      }));
    const checked = checkedAfter((hosts) => {
      reporting("a", false)(hosts);
      reporting("b", true)(hosts);
    });
    expect(checkCluster(checked)).toMatchObject([{ host: "a, b", remedy: gap.remedy, isFatal: true }]);
  });

  it.each([
    ["", 1],
    ["libvirt_tools: ignore", 0],
  ])("suggests libvirt_tools for the section %j %i times", (key, times) => {
    const libvirtd = { isThere: true, isActive: true, isEnabled: true };
    const checked = checkedAfter(edited("b", ({ units }) => ({ units: { ...units, libvirtd } })));
    const read = readClusterConfig(
      `${printDocument(checked.cluster.document)}machines {\n${key}\n}\n`,
      "cluster.conf",
    );
    if (!read.ok) throw new Error("the file is refused");
    const { config } = read;
    const findings = checkCluster({ ...checked, cluster: { ...checked.cluster, config } });
    expect(
      findings.filter(({ remedy, isFatal }) => !isFatal && remedy.endsWith("libvirt_tools=follow")),
    ).toHaveLength(times);
  });

  it("notes a host whose start guard is not in force", () => {
    const startGuardGap = "Restart libvirt.";
    const checked = checkedAfter(
      edited("b", ({ status }) => ({ status: status && { ...status, startGuardGap } })),
    );
    expect(checkCluster(checked)).toMatchObject([{ host: "b", remedy: startGuardGap, isFatal: false }]);
  });

  it("notes a host whose renewals are not protected", () => {
    const renewalGaps = [{ name: "protected memory", detail: "Set MemoryLow." }];
    const checked = checkedAfter(
      edited("b", ({ status }) => ({ status: status && { ...status, renewalGaps } })),
    );
    expect(checkCluster(checked)).toMatchObject([{ host: "b", remedy: "Set MemoryLow.", isFatal: false }]);
  });

  it("counts what could not be checked as a fault", () => {
    const unreached = checkCluster(checkedAfter((hosts) => hosts.delete("c")));
    expect(unreached).toMatchObject([{ code: "HOST_UNREACHABLE", host: "10.0.0.3", isFatal: true }]);
    const unanswered = [{ host: "b", node: 2, question: "plan" as const }];
    expect(checkCluster({ ...checkedAfter(), unanswered })).toMatchObject([{ host: "b", isFatal: true }]);
  });

  it("lets a host without ssh answer for itself, and notes what was not checked", () => {
    const withoutSsh = (answers: boolean, ...messages: string[]) =>
      checkCluster(
        checkedAfter((hosts) => {
          hosts.delete("c");
          const degraded = messages.map((message) => ({ code: "X", message, remedy: "Fix it." }));
          const others = [{ node: 3, answers, degraded }];
          edited("a", ({ status }) => ({ status: status && { ...status, others } }))(hosts);
        }),
      );
    const note = { code: "HOST_UNREACHABLE", host: "10.0.0.3", isFatal: false };
    expect(withoutSsh(true)).toMatchObject([{ ...note, what: mentioning("no route", "ports") }]);
    expect(withoutSsh(false)).toMatchObject([{ ...note, isFatal: true, what: mentioning("not checked") }]);
    expect(withoutSsh(true, "Full.")).toMatchObject([
      { host: note.host, what: "says: Full.", isFatal: true },
      note,
    ]);
  });

  it("does not count the votes of unchecked hosts as absent", () => {
    const checked = checkedAfter((hosts) => {
      hosts.delete("b");
      hosts.delete("c");
      edited("a", () => ({ status: null }))(hosts);
    });
    expect(checkCluster(checked).map(({ code }) => code)).not.toContain("NOT_QUORATE");
  });

  it("reports a closed port with its direction, and a token that is too short", () => {
    const peers = [{ address: "10.0.0.1", connects: false, worstMs: 700 }];
    const calls = new Map([["b", { lateMs: 1, peers }]]);
    expect(checkCluster({ ...checkedAfter(), calls }).map(({ what }) => what)).toEqual([
      "cannot connect to a on TCP 5407",
      expect.stringContaining("The token of 1000 ms is too short for these hosts"),
    ]);
  });

  it("names a VM that could not run elsewhere only once", () => {
    const text = JSON.stringify({
      down: [1],
      left: [{ vm: "web", reason: { code: "VM_LOCAL_STORAGE", message: "Its disk lies there." } }],
    });
    const plans = ["a", "b"].flatMap((host) => readVmPlan(host, text) ?? []);
    expect(checkCluster({ ...checkedAfter(), plans })).toMatchObject([
      { host: "a", what: expect.stringMatching(/^has web, .*If this host failed.*Its disk lies there/) },
    ]);
  });
});

describe("the check's advice on rings", () => {
  const up = (rings: string) => new RegExp(`: quorate up a b c --rings ${rings}$`);
  const listeners = [{ protocol: "tcp" as const, address: "10.0.0.2", port: 5407, program: "nats-server" }];
  const notRestarted = onTwoRings();
  edited("b", () => ({ listeners }))(notRestarted);

  it.each<[string, Map<string, HostFacts>, string | null, RegExp]>([
    ["one network", runningHosts(), null, /networks\.md/],
    ["an unused network", onTwoNetworks(), null, up("10.1.0.0/24")],
    [
      "a third network",
      withInterface(onTwoRings(), ["eth2", "10.2.0.#/24"]),
      null,
      up("10.1.0.0/24 10.2.0.0/24"),
    ],
    ["a host with only ring 0", onTwoRings(["a", "b"]), "c", up("10.1.0.0/24")],
    ["a bus that listens only on ring 0", notRestarted, "b", /systemctl restart quorate$/],
  ])("is one note for %s", (_, hosts, host, remedy) => {
    expect(checkCluster(checkedOn(hosts))).toMatchObject([
      { host, remedy: expect.stringMatching(remedy), isFatal: false },
    ]);
  });

  it("says what the reboot of the only switch does", () => {
    expect(checkCluster(checkedOn(runningHosts()))[0]?.what).toMatch(
      mentioning("switch", "quorum", "address"),
    );
  });

  it("gives no command while a host could not be checked", () => {
    const hosts = onTwoNetworks();
    hosts.delete("c");
    expect(
      checkCluster(checkedOn(hosts))
        .map(({ remedy }) => remedy)
        .join(),
    ).not.toContain("--rings");
  });
});

describe("the connection probe between running hosts", () => {
  it("distinguishes an open port from a closed one, with real connections", async () => {
    const server = createServer((socket) => socket.destroy());
    const port = await new Promise<number>((resolve) => {
      server.listen(0, "127.0.83.1", () => {
        const address = server.address();
        resolve(typeof address === "object" ? (address?.port ?? 0) : 0);
      });
    });
    const script = connectProbeScript("mark", { address: "127.0.83.2", port }, ["127.0.83.1", "127.0.83.3"], {
      leastMs: 100,
      mostMs: 600,
      everyMs: 100,
    });
    const { stdout } = await promisify(execFile)("sh", ["-c", script]);
    server.close();
    expect(readConnectProbe(stdout, "mark")?.peers).toMatchObject([
      { address: "127.0.83.1", connects: true },
      { address: "127.0.83.3", connects: false },
    ]);
  });
});
