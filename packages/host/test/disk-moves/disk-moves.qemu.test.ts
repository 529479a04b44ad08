/** Moves a VM with its disks between two real libvirts, each with its own /var/lib/libvirt. */
import { createdPaths, type MovedFiles } from "@quorate/contracts";
import { mentioning, until } from "@quorate/testing";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { createRealHypervisor, type Hypervisor } from "../../src/index.ts";
import { imageNameOf, MoveSource, MoveTarget, withMovedFiles } from "../../src/resources.ts";
import { runTool, runToolOrThrow } from "../../src/tools/run-tool.ts";
import { definitionOf, prepared } from "../hypervisor/hypervisor-suite.ts";
import { connect, type OwnLibvirtd, startLibvirtd } from "../hypervisor/isolated-libvirtd.ts";

const IMAGES = "/var/lib/libvirt/images";
const OTHER = "/var/lib/libvirt/it's $other";
const PLACEMENT = { term: 3, number: 7 };
const AWAY = "10.77.0.2";
const DISKS = `<disk type='file' device='disk'><driver name='qemu' type='qcow2' cache='unsafe'/>
<source file='${IMAGES}/top'/><target dev='vda' bus='virtio'/>
<backingStore type='file'><format type='qcow2'/><source file='${IMAGES}/base'/></backingStore></disk>
<disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='${IMAGES}/raw'/><target dev='vdb' bus='virtio'/></disk>
<disk type='file' device='cdrom'><driver name='qemu' type='raw'/><source file='${IMAGES}/seed'/><target dev='hda' bus='ide'/></disk>`;
const DEFINITION = definitionOf("a", 1, DISKS);

describe("a move with disks", { timeout: 240_000 }, () => {
  let own: OwnLibvirtd;
  let away: OwnLibvirtd;
  let hypervisor: Hypervisor;
  const on = ({ context }: OwnLibvirtd, script: string) =>
    runToolOrThrow(
      context,
      ["sh", "-ec", `cd "$1"; ${script}`, "sh", context === own.context ? IMAGES : OTHER],
      { timeoutMs: 60_000 },
    );
  const listOn = async (host: OwnLibvirtd) => (await on(host, "ls -A")).split("\n").filter(Boolean);

  async function survey() {
    const live = (await hypervisor.live(["a"]))[0]?.xml ?? null;
    return await new MoveSource(own.context).survey({
      vm: "a",
      live,
      definition: DEFINITION,
      sharedMounts: [],
    });
  }

  async function plan(): Promise<MovedFiles> {
    const { images, media } = await survey();
    const to = (from: string) => from.replace(IMAGES, () => OTHER);
    return {
      images: images.map((each) => ({ ...each, to: to(each.from) })),
      media: media.map((each) => ({ ...each, to: to(each.from), isCopied: true })),
    };
  }

  const create = (files: MovedFiles) => new MoveTarget(away.context).create(PLACEMENT, files, 0);

  async function copy(files: MovedFiles, name: string, path: string): Promise<void> {
    const ended = new AbortController();
    const server = { address: AWAY, port: 49_201, signal: ended.signal };
    const served = new MoveTarget(away.context).serve(PLACEMENT, files, path, 0, server).catch(() => null);
    try {
      await until("the server", async () => (await on(away, "ss -Hltn sport 49201")) !== "", {
        timeoutMs: 60_000,
      });
      await new MoveSource(own.context).send(
        { name, isMedium: files.media.some(({ to }) => to === path) },
        server,
        () => {},
      );
    } finally {
      ended.abort();
      await served;
    }
    await new MoveTarget(away.context).publishMedium(PLACEMENT, files, path, 0);
  }
  const settle = (files: MovedFiles, isKept: boolean) =>
    new MoveTarget(away.context).settle({ placement: PLACEMENT, paths: createdPaths(files), isKept });

  beforeAll(async () => {
    [own, away] = await Promise.all([startLibvirtd(), startLibvirtd()]);
    await connect(own, away);
    hypervisor = createRealHypervisor(own.context, {
      uri: "qemu:///system",
      statusDirectory: `/proc/${own.pid}/root/run/libvirt/qemu`,
    });
    await runToolOrThrow(own.context, ["mkdir", IMAGES]);
    await runToolOrThrow(away.context, ["mkdir", OTHER]);
    await on(away, "chmod o+x /var/lib/libvirt/qemu");
  }, 240_000);
  beforeEach(async () => {
    await on(
      own,
      `qemu-img create -f qcow2 base 1G; qemu-io -c 'write -P 1 0 4M' base
      qemu-img create -f qcow2 -F qcow2 -b "$1/base" top; qemu-io -c 'write -P 2 900M 2M' top
      truncate -s 1G raw; qemu-io -f raw -c 'write -P 3 500M 1M' raw; head -c 900001 /dev/urandom >seed`,
    );
  }, 240_000);
  afterEach(async () => {
    for (const host of [own, away]) await on(host, "virsh destroy a || :; find . -mindepth 1 -delete");
  }, 240_000);
  afterAll(async () => {
    await hypervisor.close();
    await Promise.all([own.end(), away.end()]);
  });

  it("flattens the disks, keeps their holes, and does not count those against the limit", async () => {
    await hypervisor.start("a", prepared("a", 1, DISKS));
    const files = await plan();
    expect(files.images.map(({ usedBytes }) => Math.round(usedBytes / 2 ** 20))).toEqual([6, 1]);
    await create(files);
    await copy(files, `${IMAGES}/seed`, `${OTHER}/seed`);
    const target = { address: AWAY, port: 49_215, libvirtSocket: away.socket };
    // With their holes, the disks would take 1000 s.
    let hasEnded = false;
    const moving = hypervisor
      .migrate("a", { ...target, bandwidthMibPerS: 1, disks: { files, port: 49_214, check: async () => {} } })
      .finally(() => (hasEnded = true));
    const rounds = new Set<number | undefined>();
    await until(
      "the end",
      async () => rounds.add((await hypervisor.migrationProgress("a").catch(() => null))?.round) && hasEnded,
      { timeoutMs: 200_000, intervalMs: 200 },
    );
    await moving;
    expect(rounds).toContain(0);
    expect(await on(away, "virsh dumpxml a")).toEqual(mentioning("cache='writeback'", "$other/seed"));
    // QEMU gets no chance to write anything that the source has not had flushed.
    await runToolOrThrow(away.insideContext, ["sh", "-c", "kill -KILL $(cat /run/libvirt/qemu/a.pid)"]);
    await until("the end of QEMU", async () => (await on(away, "virsh -q list --name")).trim() === "", {
      intervalMs: 200,
    });
    await on(
      away,
      `qemu-io -c 'read -P 1 0 4M' -c 'read -P 2 900M 2M' top; qemu-io -f raw -c 'read -P 3 500M 1M' raw`,
    );
    expect(await on(away, "qemu-img info top")).not.toContain("backing");
    expect(await on(away, "sha256sum seed")).toBe(await on(own, "sha256sum seed"));
    await settle(files, true);
    expect(await listOn(away)).toEqual(["raw", "seed", "top"]);
    expect(Number.parseInt(await on(away, "du -sm"), 10)).toBeLessThan(10);
    expect(withMovedFiles(DEFINITION, files)).not.toContain(IMAGES);

    await on(own, "cp raw other; mv other raw");
    await new MoveSource(own.context).deleteImages(files.images);
    expect(await listOn(own)).toEqual(["base", "raw", "seed"]);
  });

  it("is refused if a disk is attached after the last check, because that disk would not be copied", async () => {
    await hypervisor.start("a", prepared("a", 1, DISKS));
    const files = await plan();
    await create(files);
    await copy(files, `${IMAGES}/seed`, `${OTHER}/seed`);
    // Such a file on the target would pass for the disk.
    for (const host of [own, away]) await on(host, "truncate -s 1M /var/lib/libvirt/late");
    const check = async () => void (await on(own, "virsh attach-disk a /var/lib/libvirt/late vdc"));
    const target = { address: AWAY, port: 49_215, libvirtSocket: away.socket };
    await expect(
      hypervisor.migrate("a", { ...target, disks: { files, port: 49_214, check } }),
    ).rejects.toMatchObject({ code: "MIGRATION_REFUSED", message: mentioning("disk count") });
    expect(await on(own, "virsh domstate a")).toContain("running");
  });

  it("copies a stopped VM's disk with the backing file of its definition, whatever the header names", async () => {
    await on(own, `qemu-img create -f qcow2 wrong 1G; qemu-img rebase -u -F qcow2 -b "$1/wrong" top`);
    const files = await plan();
    await create(files);
    await copy(files, imageNameOf(DEFINITION, "vda"), `${OTHER}/top`);
    await on(away, "qemu-img check top; qemu-io -c 'read -P 1 0 4M' -c 'read -P 2 900M 2M' top");
    expect(Number.parseInt(await on(away, "du -sm"), 10)).toBeLessThan(10);
  });

  it("gives a medium its path only if it has the planned checksum", async () => {
    const files = await plan();
    await create(files);
    await on(own, "printf changed | dd of=seed conv=notrunc");
    await expect(copy(files, `${IMAGES}/seed`, `${OTHER}/seed`)).rejects.toThrow(
      mentioning("hda", "changed"),
    );
    expect(await listOn(away)).not.toContain("seed");
  });

  it("replaces no file on the target, and deletes only those that it has created", async () => {
    await hypervisor.start("a", prepared("a", 1, DISKS));
    const files = await plan();
    await on(away, "echo mine >raw");
    const place = await new MoveTarget(away.context).place(`${OTHER}/raw`, 5, []);
    expect(place).toMatchObject({ exists: true, sha256: expect.any(String), fileSystem: { kind: "memory" } });
    expect(await new MoveTarget(away.context).place(`${OTHER}/raw/a`, 5, [])).toMatchObject({
      exists: false,
      fileSystem: null,
    });
    await expect(create(files)).rejects.toThrow("File exists");
    expect(await listOn(away)).toContain("top");
    await settle(files, false);
    expect([await listOn(away), await on(away, "cat raw")]).toEqual([["raw"], "mine\n"]);
  });

  it("lets only one user reach the port for the disks, until the move is settled", async () => {
    const files = new MoveTarget(away.context);
    const serve = "qemu-nbd --fork --persistent -r -f raw -b 127.9.9.9 -p 49200 null-co:// >/dev/null 2>&1";
    await runToolOrThrow(away.insideContext, ["sh", "-c", serve], { timeoutMs: 60_000 });
    const reaches = async (user: number) =>
      (
        await runTool(
          away.context,
          ["setpriv", `--reuid=${user}`, "qemu-nbd", "--list", "-b", "127.9.9.9", "-p", "49200"],
          { timeoutMs: 60_000 },
        )
      ).exitCode === 0;
    await files.restrictPort(PLACEMENT, { address: "127.9.9.9", port: 49_200, user: 7 });
    expect([await reaches(7), await reaches(8)]).toEqual([true, false]);
    await files.settle({ placement: PLACEMENT, paths: [], isKept: false });
    expect(await reaches(8)).toBe(true);
  });

  it.each([
    ["internal snapshots (monday)", "qemu-img snapshot -c monday top"],
    ["checkpoints", "qemu-img bitmap --add top nightly"],
    ["symbolic link", "mv top real; ln -s real top"],
  ])("objects to %s", async (why, script) => {
    await on(own, script);
    await hypervisor.start("a", prepared("a", 1, DISKS));
    expect((await survey()).obstacles).toMatchObject([{ why: mentioning("vda", why) }]);
  });
});
