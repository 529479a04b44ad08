import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { mentioning } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { createRealHypervisor } from "../../src/index.ts";
import { persistentDefinition, QemuImgWrapper, ScriptInstaller, StartGuard } from "../../src/resources.ts";
import { runTool, runToolOrThrow } from "../../src/tools/run-tool.ts";
import { type OwnLibvirtd, startLibvirtd } from "../hypervisor/isolated-libvirtd.ts";
import { diskOf, domainOf, entryOf, fileDisk, LIFE_STATE, uuidOf } from "./domains.ts";
import { testerOn } from "./testers.ts";

const IMAGES = "/var/lib/libvirt/images";
const STATE = "/var/lib/libvirt/quorate";
const HOOKS = "/etc/libvirt/hooks";
const HOOK = `${HOOKS}/qemu.d/quorate`;
const WRAPPER = `${HOOKS}/quorate-bin/qemu-img`;
const WEB = domainOf("web", 1, fileDisk(`${IMAGES}/web.raw`));
const OPTIONS = { timeoutMs: 120_000 };

describe("the start guard in libvirt", { timeout: 240_000 }, () => {
  let own: OwnLibvirtd;
  let guard: StartGuard;
  const shell = (script: string) => runToolOrThrow(own.insideContext, ["sh", "-ec", script], OPTIONS);
  const errorOf = async (script: string) =>
    (await runTool(own.insideContext, ["sh", "-ec", script], OPTIONS)).errorOutput;
  const running = async () => (await shell("virsh -q list --name")).split("\n").filter(Boolean).sort();
  function file(xml: string): string {
    const path = `/run/${randomUUID()}.xml`;
    writeFileSync(`/proc/${own.pid}/root${path}`, xml);
    return path;
  }
  /** Without its mark in /run, libvirt takes the start for the first after a boot, and starts its autostart domains. */
  const restartLibvirtd = (ownMounts = ":") =>
    shell(`pid=$(cat /run/libvirtd.pid); kill $pid; while kill -0 $pid 2>/dev/null; do sleep 0.1; done
      rm -f /run/libvirt/qemu/autostarted; unshare --mount sh -ec '${ownMounts}; libvirtd --daemon'
      until virsh -q list; do sleep 0.1; done
      for vm in $(virsh -q list --name); do virsh -q qemu-monitor-command $vm --hmp 'info status'; done`);

  beforeAll(async () => {
    own = await startLibvirtd();
    const root = `/proc/${own.pid}/root`;
    guard = new StartGuard(own.insideContext, { stateDir: STATE, runDir: "/run/quorate", root });
    await shell(`mkdir -p ${IMAGES} ${STATE}/machines; truncate -s 1M ${IMAGES}/web.raw
      echo '${LIFE_STATE}' > ${STATE}/machines/life.state
      virsh define ${file(WEB)}; virsh start web; virsh managedsave web; virsh autostart web`);
    await guard.write([entryOf(WEB), entryOf(domainOf("db", 2))]);
  }, 240_000);
  afterAll(() => own.end());

  it("comes into force without a restart of libvirt, and refuses a saved state and another name", async () => {
    expect(await guard.install(testerOn(own.insideContext))).toMatchObject({ startGuardGap: null });
    // The reload takes a moment. Until then this start fails only because its kernel is missing.
    const probe = file(domainOf("db", 2).replace("</os>", "<kernel>/missing</kernel></os>"));
    await expect.poll(() => errorOf(`virsh create ${probe}`), { timeout: 60_000 }).toContain("db is on h2.");
    expect(await errorOf("virsh start web")).toMatch(/restore begin[^]*web is on h2\./);
    expect(await errorOf("virsh start web --force-boot")).toMatch(/prepare begin[^]*web is on h2\./);
    await shell(`virsh pool-create-as images dir --target ${IMAGES}`);
    const volume = diskOf("volume", "<source pool='images' volume='web.raw'/>");
    expect(await errorOf(`virsh create ${file(domainOf("copy", 3, volume))}`)).toContain("a disk of web");
    expect(await running()).toEqual([]);
  });

  it("prepares an attached disk when a saved state is restored", async () => {
    onTestFinished(await guard.serve((request) => request.allow()));
    const disk = diskOf("network", "<source protocol='nbd'><host name='127.0.0.1' port='10810'/></source>");
    const xml = await shell(`truncate -s 1M /run/more.raw
      qemu-nbd --fork --persistent --format=raw --bind=127.0.0.1 --port=10810 /run/more.raw >/dev/null 2>&1
      virsh create ${file(persistentDefinition(domainOf("db", 2).replace("</os>", "$&<features><acpi/></features>")))}; virsh attach-device db ${file(disk)}
      virsh save db /run/saved; virsh restore /run/saved; virsh dumpxml db; virsh destroy db`);
    expect(xml).toContain(" error_policy='stop'");
  });

  it("refuses autostart, and leaves permitted and unmanaged VMs running through a restart of libvirt", async () => {
    guard.permit("db");
    await shell(`virsh create ${file(domainOf("db", 2))}`);
    guard.revoke("db");
    await shell(`virsh define ${file(domainOf("plain", 4))}; virsh autostart plain`);
    await restartLibvirtd();
    await expect.poll(running, { timeout: 60_000 }).toEqual(["db", "plain"]);
    expect(await shell("virsh -q domstate web --reason")).toContain("failed");
  });

  it("kills no VM if its check and its list are broken, and is repaired", async () => {
    const pids = () => shell("cat /run/libvirt/qemu/db.pid /run/libvirt/qemu/plain.pid");
    const before = await pids();
    await shell(
      `virsh autostart --disable web; echo 'exit 213' > ${STATE}/start-guard/check.pl; echo x > ${STATE}/start-guard/vms`,
    );
    await restartLibvirtd();
    expect([await running(), await pids()]).toEqual([["db", "plain"], before]);
    await shell(`chmod -x ${HOOK}`);
    await guard.write([entryOf(WEB)]);
    expect(await guard.install(testerOn(own.insideContext))).toMatchObject({ startGuardGap: null });
    await expect
      .poll(() => errorOf("virsh start web; virsh destroy web"), { timeout: 60_000 })
      .toContain("on h2");
  });

  it("gives up on a lookup that hangs, and lets the domain start", async () => {
    const xml = file(domainOf("slow", 6, diskOf("volume", "<source pool='hung' volume='x'/>")));
    await shell("mkfifo /run/libvirt/storage/hung.xml");
    expect(await shell(`${HOOK} slow prepare < ${xml}; echo $?; rm /run/libvirt/storage/hung.xml`)).toBe(
      "0\n",
    );
  });

  describe("if the daemon is restricted", () => {
    const noexec = (path: string) => `mount --bind -o noexec ${path} ${path}`;
    const inDaemon = (command: string) => `nsenter --mount --target $(cat /run/libvirtd.pid) ${command}`;
    const scripts = async () =>
      (await shell(`find ${HOOKS} -type f -perm -100 | sort`)).split("\n").slice(0, -1);
    const REMEDY = mentioning("semanage permissive -a", "AppArmor");

    /** Does what a node does at its start. `retest` is what `quorate check` asks of it. */
    async function startNode({ isNeeded = true, context = own.insideContext } = {}) {
      const options = { stateDir: STATE, runDir: "/run/quorate", root: `/proc/${own.pid}/root` };
      const removed: unknown[] = [];
      const node = new ScriptInstaller({
        ...testerOn(context),
        guard: new StartGuard(own.insideContext, options),
        wrapper: new QemuImgWrapper(own.insideContext, options),
        logReason: ({ facts }) => removed.push(facts?.["path"]),
        logFailure: (error) => expect.soft(error).toBeUndefined(),
      });
      onTestFinished(() => node.close());
      node.review({ hook: isNeeded, wrapper: isNeeded });
      await node.retest();
      return { node, removed };
    }

    it("removes what is denied, so that VMs survive its restart, and installs it again after the remedy", async () => {
      // Enterprise Linux has this mode, and the test runs as QEMU's user.
      await shell("chmod 700 /etc/libvirt");
      const { node, removed } = await startNode();
      expect([node.gaps.startGuardGap, node.gaps.socketGap]).toEqual([null, undefined]);
      await shell(inDaemon(noexec(HOOKS)));
      await node.retest();
      await restartLibvirtd(noexec(HOOKS));
      expect(await running()).toEqual(["db", "plain"]);
      await node.retest();
      expect([removed, await scripts()]).toEqual([[HOOK, WRAPPER], []]);
      expect(node.gaps).toEqual({
        startGuardGap: { why: mentioning(HOOK, "Permission denied"), remedy: REMEDY },
        wrapperGap: { why: mentioning(WRAPPER, "Permission denied"), remedy: REMEDY },
      });
      await shell(`${inDaemon(`${WRAPPER} --version`)}; ${inDaemon(`umount ${HOOKS}`)}`);
      await node.retest();
      expect([node.gaps.startGuardGap, await scripts()]).toEqual([null, [HOOK, WRAPPER]]);
      await expect
        .poll(() => errorOf("virsh start web; virsh destroy web"), { timeout: 60_000 })
        .toContain("on h2");
    });

    it("removes an earlier version's hook although no VM is managed, and then installs nothing", async () => {
      await shell(`echo '#!/bin/sh' > ${HOOK}; ${inDaemon(noexec(`${HOOKS}/qemu.d`))}`);
      const { node, removed } = await startNode({ isNeeded: false });
      await shell(inDaemon(`umount ${HOOKS}/qemu.d`));
      await node.retest();
      expect([removed, node.gaps, await scripts()]).toEqual([[HOOK], {}, [WRAPPER]]);
    });

    it("leaves the next try to the administrator if only the hook's own path is denied", async () => {
      const first = await startNode();
      await shell(inDaemon(noexec(HOOK)));
      await first.node.retest();
      await first.node.close();
      const { node } = await startNode();
      expect(await scripts()).toEqual([WRAPPER]);
      await shell(/`(rm .*?)`/.exec(node.gaps.startGuardGap?.remedy ?? "")?.[1] ?? "false");
      await node.retest();
      expect(node.gaps.startGuardGap).toBeNull();
    });

    it.each([
      ["socketGap", "/run/quorate"],
      ["startGuardGap", STATE],
    ] as const)("keeps the hook, and reports a %s without %s", async (gap, path) => {
      await shell(inDaemon(`mount -t tmpfs none ${path}`));
      const { node, removed } = await startNode();
      await shell(inDaemon(`umount ${path}`));
      expect([removed, node.gaps[gap]]).toEqual([[], { why: mentioning("No such file"), remedy: REMEDY }]);
    });

    it("keeps the hook as unproven if it cannot read its client's process, and names the remedy", async () => {
      const hidden = ["sh", "-c", `${inDaemon("mount -t tmpfs none /proc/$$")}; exec "$@"`, "-"];
      const commandPrefix = [...(own.insideContext.commandPrefix ?? []), ...hidden];
      const { node } = await startNode({ context: { ...own.insideContext, commandPrefix } });
      expect(node.gaps.startGuardGap).toEqual({ why: mentioning("unproven", "stays"), remedy: REMEDY });
      expect(await scripts()).toEqual([HOOK, WRAPPER]);
    });
  });

  it("has a definition removed without its UEFI variables and TPM state", async () => {
    const hypervisor = createRealHypervisor(own.context, { uri: "qemu:///system" });
    const kept = [`${IMAGES}/vars.fd`, `/var/lib/libvirt/swtpm/${uuidOf(5)}/tpm2/tpm2-00.permall`];
    const tpm = "<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>";
    const firmware = `<loader readonly='yes' type='pflash'>${IMAGES}/web.raw</loader><nvram>${kept[0]}</nvram></os>`;
    const xml = domainOf("uefi", 5, tpm).replace("</os>", firmware).replace("<tcg>", "<acpi/><tcg>");
    await shell(
      `for file in ${kept.join(" ")}; do install -D /dev/null $file; done; virsh define ${file(xml)}`,
    );
    await hypervisor.undefine(uuidOf(5));
    expect((await hypervisor.domains()).map(({ name }) => name)).not.toContain("uefi");
    await hypervisor.close();
    expect(await errorOf(`ls ${kept.join(" ")}`)).toBe("");
  });
});
