/** The manual's way from packages to a VM's failover, on Debian that is configured like Ubuntu and like Enterprise Linux. */
import { globSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { temporaryDirectory } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { command } from "../../src/command.ts";
import { printProgress as print } from "../../src/emulated/progress.ts";
import { Playbook } from "../hosts/ansible.ts";
import { NEW } from "../hosts/manual.ts";
import { expectNoHarm } from "../hosts/no-harm.ts";
import { untilConverged } from "../hosts/stock-cluster.ts";
import { ROOT } from "../stand-in-plan.ts";
import { ADDRESSES, configure, definitionOf, jsonOf, LONG, POLL, VariantBed } from "./variant-bed.ts";

const VARIANTS = [
  {
    variant: "ubuntu",
    format: "deb",
    install: "install",
    lacks: /apt-get install linux-image-generic/,
    definition: "ufw app info Quorate",
    actions: ["ufw reload", "systemctl restart ufw", "netplan apply", "systemctl restart systemd-networkd"],
    remove: "apt-get purge -y quorate",
  },
  {
    variant: "el",
    format: "rpm",
    install: "install-rpm",
    lacks: /iSCSI.*san\.md[^]*Enterprise Linux has no DRBD/,
    definition: "firewall-cmd --info-service quorate",
    actions: [
      ...["firewall-cmd --reload", "systemctl restart firewalld", "systemctl restart NetworkManager"],
      ...["nmcli device reapply vmbr0", "nmcli connection up vmbr0", "systemctl restart virtqemud"],
    ],
    remove: "dnf remove -y quorate",
  },
] as const;

/** How long the guest and the address are watched after an action, whose effects may come late. */
const WATCH_MS = 5000;
const NEXT = "9.0.0";

async function nextPackage(format: "deb" | "rpm"): Promise<Buffer> {
  const directory = temporaryDirectory();
  const plan = {
    root: ROOT,
    tree: `${directory}/tree`,
    architecture: "amd64",
    release: { version: NEXT, epoch: 1_800_000_000 },
  };
  const build = `const { buildDeb, buildRpm } = await import("${ROOT}/deploy/package/${format}.ts");
    const { nodeDirectory } = await import("${ROOT}/deploy/package/node-release.ts");
    const plan = { ...${JSON.stringify(plan)}, node: nodeDirectory("${ROOT}", "amd64") };
    await (buildDeb ?? buildRpm)(plan, "${directory}/next")`;
  try {
    await command([process.execPath, "--input-type=module", "-e", build], LONG);
    return readFileSync(`${directory}/next`);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

describe.runIf(process.arch === "x64").each(VARIANTS)(
  "Debian like $variant",
  ({ variant, format, ...own }) => {
    const up = `quorate up ${ADDRESSES} --address 172.31.223.100/24 --token 1000 --package ~/quorate.${format} --yes`;
    let bed: VariantBed;

    beforeAll(async () => {
      bed = await VariantBed.start(variant, 1);
    });
    afterAll(() => bed?.stop());
    afterEach(() => expectNoHarm(bed.guests, bed.answers));

    it("passes the self-test, which says what the host lacks", async () => {
      await bed.hosts.follow(own.install, [bed.first]);
      const said = await bed.first.run("quorate self-test");
      expect(said.match(/^passed/gm)).toHaveLength(3);
      expect(said).toMatch(own.lacks);
    });

    it("is refused with its closed ports, and opens them when asked", async () => {
      const { code, stdout, stderr } = await bed.first.try(up, LONG);
      expect(code).not.toBe(0);
      for (const word of ["TCP 5407", "live migration", "--open-ports"])
        expect(stdout + stderr).toContain(word);
      print(await bed.first.run(`${up} --open-ports`, LONG));
      await untilConverged(bed.cluster);
      expect(await bed.first.run("quorate check", LONG)).not.toContain("TCP");
    });

    it("adopts a running VM and migrates it back", async () => {
      await bed.first.run("cat | virsh define /dev/stdin; virsh start web1", { input: definitionOf(1) });
      await bed.boots();
      await bed.first.run("quorate vm adopt web1 --yes");
      await bed.moveVm("web1", bed.first);
      expect(await bed.boots()).toEqual([1]);
    });

    it.each(own.actions)("restarts no VM and loses no gate over %s on the master", async (action) => {
      if ((await untilConverged(bed.cluster)) !== 1) await bed.first.run("quorate master move 1");
      await bed.moveVm("web1", bed.first);
      // A table that was deleted and loaded again has a new handle.
      const gates = () =>
        bed.first.run("nft --handle list ruleset | grep -E '^table (ip|inet|arp|bridge) quorate'");
      const [before, address, guest] = [
        await gates(),
        (await bed.hosts.observer()).observe(),
        bed.guests.observe(),
      ];
      await bed.first.run(action);
      await sleep(WATCH_MS);
      expect(await bed.boots()).toEqual([1]);
      const master = await untilConverged(bed.cluster);
      const { dualMs, silence } = address.report();
      print(
        `${action}: address ${silence.icmp.longestMs.toFixed()} ms, guest ${guest.report()[0]?.silence.longestMs.toFixed()} ms, master ${master}`,
      );
      expect({ dualMs, gates: await gates() }).toEqual({ dualMs: 0, gates: before });
    });

    it("has a definition that the firewall reads", async () => {
      expect(await bed.first.run(own.definition)).toContain("49215");
    });

    if (variant === "ubuntu")
      it("is left alone by needrestart, which restarts the other services", async () => {
        const pids = async () =>
          (await bed.first.run("systemctl show --value -p MainPID quorate cron")).match(/\d+/g) ?? [];
        const [[quorate, cron], guest] = [await pids(), bed.guests.observe()];
        await bed.first.run(
          "cd /usr/lib/*-linux-gnu; cp -p libc.so.6 new; mv new libc.so.6; needrestart -l",
          LONG,
        );
        await sleep(WATCH_MS);
        expect((await pids()).map((pid) => pid === quorate || pid === cron)).toEqual([true, false]);
        expect(await bed.boots()).toEqual([1]);
        print(`needrestart: guest ${guest.report()[0]?.silence.longestMs.toFixed()} ms`);
      });

    it("upgrades and goes back", async () => {
      const versions = () => Promise.all(bed.cluster.map((host) => host.run("quorate --version")));
      const before = await versions();
      await bed.first.run(`cat > ~/next.${format}`, { input: await nextPackage(format) });
      await untilConverged(bed.cluster);
      await bed.first.run(`quorate upgrade ~/next.${format} --yes`, LONG);
      expect(await versions()).toEqual(before.map(() => `${NEXT}\n`));
      await bed.first.run("quorate upgrade --back --yes", LONG);
      expect(await versions()).toEqual(before);
      expect(await bed.boots()).toEqual([1]);
    });

    it("fails the VM over after a power cut, and the host comes back with its ports open", async () => {
      await bed.moveVm("web1", bed.first);
      await bed.first.cutPower();
      expect(await bed.boots()).toEqual([2]);
      await bed.first.boot();
      await untilConverged(bed.cluster);
      await bed.moveVm("web1", bed.first);
    });

    it("gets a further host from the Ansible role", async () => {
      const added = bed.hosts.host(NEW.id);
      await added.boot();
      await configure(added, variant);
      const playbook = new Playbook(bed.hosts, {});
      const inventory = readFileSync(join(ROOT, "deploy/ansible/inventory.yml"), "utf8");
      playbook.write(
        "inventory.yml",
        inventory.replace("  hosts:\n", `$&    added: { ansible_host: ${NEW.address} }\n`),
      );
      const [file] = globSync(join(ROOT, `dist/*{amd64,x86_64}.${format}`));
      const variables = {
        quorate_package: file,
        quorate_open_ports: true,
        quorate_vms: [],
        quorate_groups: [],
      };
      const { code, output } = await playbook.run(variables).finally(() => playbook.remove());
      expect(code, output).toBe(0);
      await untilConverged([...bed.cluster, added]);
    });

    it("moves the VM away before its package is removed", async () => {
      await bed.first.run(own.remove, LONG);
      expect(await bed.first.run("virsh -q list --all; ls /etc/libvirt/hooks/qemu.d")).toBe("");
      expect(await bed.first.run("nft list tables")).not.toMatch(/ quorate(_machines)?$/m);
      await expect
        .poll(() => jsonOf(bed.hosts.host(4), "quorate vm show web1"), POLL)
        .toMatchObject({ state: "running" });
      expect(await bed.boots()).toEqual([2]);
    });
  },
);
