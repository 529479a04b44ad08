import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";
import type { DebianHosts } from "../../src/debian/debian-hosts.ts";
import { VIP } from "../../src/index.ts";
import { waitUntil } from "../../src/processes.ts";
import { startHosts, statusOf, untilConverged } from "./stock-cluster.ts";

const LIMIT_MS = 60_000;
const UP = `quorate up alpha beta --address ${VIP}/24 --token 3000 --package ~/quorate.deb`;
const WITNESS_STATE = "/var/lib/quorate-witness";
const CheckSchema = z.object({
  hosts: z.array(z.object({ host: z.string(), looked: z.boolean() })),
  findings: z.array(z.object({ code: z.string(), host: z.string().nullable(), isFatal: z.boolean() })),
});

let hosts: DebianHosts;
let first: DebianHost;
let second: DebianHost;
/** This host is outside the cluster. It is the witness and the NBD server. */
let third: DebianHost;

/** Only the alias has the right user, and it has settings for logins that must not apply to Quorate's commands. */
function sshConfig(betaAddress: string): string {
  return `Host alpha
  HostName ${first.address}
Host beta
  HostName ${betaAddress}
  HostKeyAlias beta
  User root
  RemoteCommand tmux attach
  RequestTTY force
Host *
  User nobody
`;
}

describe("two Debian 12 hosts and a third computer", () => {
  beforeAll(async () => {
    hosts = await startHosts();
    [first, second, third] = [hosts.host(2), hosts.host(4), hosts.host(8)];
    await hosts.follow("install", [first, third]);
    await first.run("rm ~/.ssh/known_hosts; cat > ~/.ssh/config", { input: sshConfig(second.address) });
  });
  afterAll(() => hosts?.stop());

  describe("ssh host keys", () => {
    it("a new one is shown, and not accepted without consent", async () => {
      const fingerprint = (await second.run("ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub")).split(
        " ",
      )[1];
      const { code, stderr } = await first.try(UP);
      expect(code).not.toBe(0);
      expect(stderr).toContain(fingerprint);
      expect((await first.try("test -s ~/.ssh/known_hosts")).code).toBe(1);
    });

    it.each(["ed25519", "ecdsa"])(
      "one that replaces a known %s key is refused, even with --yes",
      async (type) => {
        const known = await first.run(`ssh-keygen -q -t ${type} -N '' -f /tmp/${type}
        echo "beta $(cat /tmp/${type}.pub)" | tee ~/.ssh/known_hosts`);
        const { code, stderr } = await first.try(`${UP} --yes`);
        expect(code).not.toBe(0);
        expect(stderr).toContain("has changed");
        expect(await first.run("cat ~/.ssh/known_hosts; rm ~/.ssh/known_hosts")).toBe(known);
      },
    );
  });

  it("`up --yes` accepts the new key, and turns VM management on", async () => {
    await first.run(`${UP} --yes`, { timeoutMs: 3 * LIMIT_MS });
    await untilConverged([first, second]);
    await first.run("ssh-keygen -F beta");
    for (const host of [first, second])
      await host.run("systemctl is-enabled quorate-gates; quorate vm discover");
  });

  it("`check` reaches a host by the name that `up` was given, and notes where it cannot", async () => {
    const check = async () => {
      const { code, stdout } = await first.try("quorate check --json");
      return { code, ...CheckSchema.parse(JSON.parse(stdout)) };
    };
    expect((await check()).hosts).toContainEqual({ host: "beta", looked: true });
    // The name now leads to a computer that is not the node.
    await first.run("cat > ~/.ssh/config", { input: sshConfig(third.address) });
    const { code, findings } = await check();
    expect(code).toBe(findings.some(({ isFatal }) => isFatal) ? 1 : 0);
    expect(findings).toContainEqual({ code: "HOST_UNREACHABLE", host: second.address, isFatal: false });
  });

  it("the hint for a missing section `machines` works as printed", async () => {
    await first.run(
      `quorate config show | sed '/^machines {/,/^}/d' > /tmp/off.conf; quorate config apply /tmp/off.conf`,
    );
    const { stderr } = await first.try("quorate vm discover");
    await first.run(/\{ quorate config show.*/.exec(stderr)?.[0] ?? `echo '${stderr}'; false`);
    await until(first, "quorate vm discover");
  });

  describe("the witness under its systemd unit", () => {
    const mainPid = () => third.run("systemctl show --property=MainPID --value quorate-witness");

    it("votes after its first invitation and, without a restart, after its second", async () => {
      await invite();
      const pid = await mainPid();
      await first.run("quorate witness remove");
      await untilVotes(2);
      await invite();
      expect(await mainPid()).toBe(pid);
      expect((await third.run(`ls -A ${WITNESS_STATE}/`)).trim().split("\n")).toHaveLength(2);
    });

    it("names a directory that it may not enter, with a remedy that works", async () => {
      await third.run(`chown -R root: ${WITNESS_STATE}/*; systemctl restart quorate-witness`);
      const hints = "journalctl -u quorate-witness -o cat | grep -o 'chown -R [^\"]*'";
      await until(third, `[ "$(${hints} | wc -l)" = 2 ]`);
      await untilVotes(2);
      await third.run(`${hints} | sh -e`);
      await untilVotes(3);
    });

    it("is restarted by an upgrade, and votes where there is no IPv6", async () => {
      const pid = await mainPid();
      // A socket for IPv6 then fails with EAFNOSUPPORT, as it does with ipv6.disable=1.
      await third.run(
        "cd /etc/systemd/system; mkdir quorate-witness.service.d; cat > quorate-witness.service.d/4.conf",
        {
          input: "[Service]\nRestrictAddressFamilies=\nRestrictAddressFamilies=AF_UNIX AF_INET\n",
        },
      );
      await third.run("dpkg --install ~/quorate.deb");
      expect(await mainPid()).not.toBe(pid);
      await until(third, "ss -Hlun | grep -F 0.0.0.0:5409");
      await untilVotes(3);
    });

    it("is stopped by a purge, which leaves no key and no link", async () => {
      await third.run("dpkg --purge quorate");
      expect(await third.run("ss -Hlun sport = 5409")).toBe("");
      expect(
        await third.run(
          "find /var/lib /etc/systemd -name 'quorate-witness' -o -name quorate-witness.service",
        ),
      ).toBe("");
    });
  });

  it("the manual's NBD server serves a second client, and outlives both", async () => {
    await third.run("mkdir -p /srv/images; truncate -s 1M /srv/images/web1.raw");
    await hosts.follow("nbd-server");
    const client = `timeout -s KILL 20 qemu-io -f raw nbd://${third.address}/web1`;
    await until(first, `${client} -c 'read 0 512'`);
    // The first client stays connected while its input is open, which is until the second has ended.
    await first.run(
      `{ echo 'write -P 7 0 512'; until ${client} -c 'read -P 7 0 512' >&2; do :; done; } | ${client}`,
    );
    expect(await third.run("systemctl show --property=NRestarts,ActiveState nbd-web1")).toBe(
      "NRestarts=0\nActiveState=active\n",
    );
  });

  it("node_exporter serves all metrics, and those of a node that has not run since the boot say that it is down", async () => {
    await second.run("apt-get install -y --no-install-recommends prometheus-node-exporter");
    await hosts.follow("metrics", [second]);
    const scrape = () =>
      second.run(`cut -d ' ' -f 7- /etc/cron.d/quorate-metrics | sh -e
        curl -sf --retry 20 --retry-connrefused --retry-delay 1 http://127.0.0.1:9100/metrics`);
    const served = await scrape();
    for (const name of ["process_resident_memory_bytes", "process_cpu_seconds_total"])
      for (const prefix of ["", "quorate_"]) expect(served).toContain(`\n${prefix}${name}{cluster="quorate"`);
    expect(served).toMatch(/^node_textfile_mtime_seconds\{file="(.*\/)?quorate\.prom"\}/m);
    expect(await second.run("journalctl -u prometheus-node-exporter -o cat")).not.toContain(
      "error gathering",
    );

    await second.run("systemctl stop quorate; rm -rf /run/quorate");
    expect((await scrape()).match(/^quorate_.*/gm)).toEqual(
      Array.from({ length: 5 }, () =>
        expect.stringMatching(/^quorate_up\{cluster="quorate",node="2",.*\} 0$/),
      ),
    );
  });
});

async function until(host: DebianHost, script: string): Promise<void> {
  const succeeds = async () => (await host.try(script)).code === 0;
  if (!(await waitUntil(succeeds, LIMIT_MS, 300))) await host.run(script);
}

async function untilVotes(present: number): Promise<void> {
  const has = async () => (await statusOf(first))?.votes?.present === present;
  expect(await waitUntil(has, LIMIT_MS, 300), `${present} votes`).toBe(true);
}

/** Both commands exit with 0 only when the witness votes. */
async function invite(): Promise<void> {
  await first.run("rm -f /tmp/invitation");
  const line = "grep -o 'quorate witness join .*' /tmp/invitation";
  const join = async () => {
    await until(first, line);
    await third.run(await first.run(line));
  };
  await Promise.all([first.run("quorate invite --witness 2> /tmp/invitation"), join()]);
}
