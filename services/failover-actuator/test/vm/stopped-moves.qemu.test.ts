import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { type DiskMove } from "@quorate/contracts";
import { vmUser } from "@quorate/host";
import { MoveSource, MoveTarget } from "@quorate/host/resources";
import { monotonicUs } from "@quorate/runtime";
import { mentioning, until } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { DiskMoves } from "../../src/vm/migration/disk-moves.ts";
import { FileCopies } from "../../src/vm/migration/file-copies.ts";
import { newMigrationRelay, startTargetRelay } from "../../src/vm/migration/relay.ts";
import { configFor, definitionOf, VmSite } from "./support/vm-site.ts";

const VM = "stopped-move-test";
const PLACEMENT = { term: 1, number: 1 };
const RECORD = { vm: VM, definition: "a", wanted: "stopped", placement: PLACEMENT, released: { to: null } };
const files = new MoveSource({ nowUs: monotonicUs });

let directory: string;
const sh = (script: string) => promisify(execFile)("sh", ["-ec", script], { cwd: directory });
const overlay = (name: string, backing: string, format = "qcow2") =>
  `qemu-img create -f qcow2 -u -F ${format} -b '${backing}' ${name} 1M`;
/** qemu-img no longer writes such a header. It ends the list of its extensions before the first, which is the format. */
const dropFormat = (name: string) => `dd if=/dev/zero of=${name} bs=1 seek=112 count=8 conv=notrunc`;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "quorate-stopped-move-"));
  await sh("qemu-img create -f qcow2 top 1M");
});
afterEach(() => rmSync(directory, { recursive: true }));

function disk(file: string, { format = "qcow2", device = "disk", target = "vda", below = "" } = {}): string {
  const source = `<source file='${directory}/${file}'/>`;
  return `<disk type='file' device='${device}'><driver type='${format}'/>${source}${below}<target dev='${target}'/></disk>`;
}

const domain = (name: string, disks: string, index = 1) =>
  definitionOf(name, index).replace(/<disk [^]*<\/disk>/, disks);

/** The source of a stopped VM. `clone` is the disk of a stopped domain in its libvirt. */
function source({ disks = disk("top"), clone = "", doubts = {}, snapshots = [] as string[] } = {}) {
  const options = {
    node: 4,
    source: files,
    hypervisor: {
      snapshots: () => [],
      isAbsent: () => false,
      inspect: () => [],
      live: () => [],
      resources: { poolDirectories: () => [join(directory, "pool")] },
      definitions: () => (clone === "" ? [] : [{ name: "clone", xml: domain("clone", clone, 2) }]),
    },
    definitions: {
      get: () => ({ xml: domain(VM, disks), digest: "a", parsed: { uuid: "1" } }),
      sharedMounts: [],
    },
    host: () => ({ vms: { [VM]: { record: RECORD, instance: null } } }),
    withDiskDoubts: () => ({ ...RECORD, ...doubts }),
    storedSnapshots: () => snapshots,
    managedHere: () => [],
  };
  const moves = new DiskMoves(options as never);
  const running = { vm: VM, live: null, definition: domain(VM, disks), sharedMounts: [] };
  return {
    moves,
    survey: () => moves.filesOf(running),
    check: () => moves.checkDeparture(VM, { images: [], media: [] }),
  };
}

async function plannedMove() {
  const { images } = await source().survey();
  return { images: images.map((image) => ({ ...image, to: image.from })), isStopped: true as const };
}

describe("the source of a stopped VM's move", () => {
  it("refuses it while an overlay may have newer data, because its backing file would be deleted", async () => {
    await expect(source({ disks: "" }).check()).resolves.toBeUndefined();
    const doubts = { diskDoubts: { definition: "a", disks: [] } };
    await expect(source({ doubts }).check()).rejects.toMatchObject({
      code: "UNSAFE",
      hint: mentioning("vm start"),
    });
  });

  it("refuses it for the snapshots that the cluster keeps", async () => {
    await expect(source({ snapshots: ["monday"] }).check()).rejects.toThrow(
      mentioning("snapshots", "monday"),
    );
  });

  it("says that a remedy needs a start only if it does", async () => {
    await expect(source({ disks: disk("top", { format: "vmdk" }) }).check()).rejects.toMatchObject({
      hint: mentioning(`quorate vm start ${VM}`, "virsh blockcopy"),
    });
    await sh("qemu-img snapshot -c monday top");
    expect((await source().survey()).obstacles).toMatchObject([{ hint: expect.stringMatching(/^Delete/) }]);
  });

  it("leaves out a medium that was deleted, which a running VM must eject first", async () => {
    const disks = disk("top") + disk("gone.iso", { format: "raw", device: "cdrom", target: "hda" });
    expect(await source({ disks }).survey()).toMatchObject({ images: [{}], media: [], obstacles: [] });
    const xml = domain(VM, disks);
    const running = await files.survey({ vm: VM, live: xml, definition: xml, sharedMounts: [] });
    expect(running.obstacles).toMatchObject([{ why: mentioning("deleted"), hint: mentioning("--eject") }]);
  });

  it.each([
    ["format", `${overlay("top", "base", "raw")}; ${dropFormat("top")}`],
    ["format", `${overlay("top", "mid")}; ${overlay("mid", "base", "raw")}; ${dropFormat("mid")}`],
    ["no plain file", overlay("top", 'json:{"driver":"null-co"}', "raw")],
    ["no plain file", overlay("top", "null-co://", "raw")],
  ])("refuses a header that leaves the backing image to qemu-img (%s, %#)", async (why, script) => {
    await sh(`truncate -s 1M base; ${script}`);
    const { obstacles } = await source().survey();
    expect(obstacles).toMatchObject([{ why: mentioning(why) }]);
    await sh(obstacles[0]?.hint.replace(/.*: /, "").replace("FILE -F FORMAT", "base -F raw") ?? "");
    expect((await source().survey()).obstacles).toEqual([]);
  });

  it("follows no header that the definition overrides", async () => {
    await sh(`truncate -s 1M base; ${overlay("top", "gone")}`);
    const below = `<backingStore type='file'><format type='raw'/><source file='${directory}/base'/></backingStore>`;
    expect((await source({ disks: disk("top", { below }) }).survey()).obstacles).toEqual([]);
  });
});

describe("an image that a stopped clone may need", () => {
  it.each([
    ["is backed by", overlay("clone", "top")],
    ["is backed by", `ln -s top link; ${overlay("mid", "link")}; ${overlay("clone", "mid")}`],
    ["is backed by", `${overlay("mid", "top")}; ${overlay("clone", "mid")}; ${dropFormat("clone")}`],
    ["cannot be read", "echo broken >clone"],
    ["cannot be read", overlay("clone", 'json:{"driver":"null-co"}', "raw")],
  ])("is neither moved nor deleted (%s, %#)", async (why, script) => {
    const move = await plannedMove();
    await sh(script);
    const { survey, moves } = source({ clone: disk("clone") });
    expect((await survey()).obstacles).toMatchObject([{ why: mentioning("domain clone", why) }]);
    await expect(moves.deleteImages(VM, move)).rejects.toThrow(mentioning(why));
    expect(existsSync(join(directory, "top"))).toBe(true);
  });

  it("is deleted beside a raw disk that looks like a clone, and beside a disk that is gone", async () => {
    await sh(overlay("clone", "top"));
    const clone = disk("clone", { format: "raw" }) + disk("gone", { target: "vdb" });
    await source({ clone }).moves.deleteImages(VM, await plannedMove());
    expect(existsSync(join(directory, "top"))).toBe(false);
  });

  it.each([
    ["beside it", "clone", "top"],
    ["in a pool", "pool/clone", "../top"],
  ])(
    "is kept for a clone that no domain names, %s, until that is independent",
    async (_where, clone, backing) => {
      const move = await plannedMove();
      await sh(`mkdir pool; qemu-io -c 'write -P 7 0 4k' top; ${overlay(clone, backing)}`);
      const { survey, moves } = source();
      const { obstacles } = await survey();
      expect(obstacles).toMatchObject([{ why: mentioning(`${directory}/${clone} is backed by`) }]);
      await expect(moves.deleteImages(VM, move)).rejects.toThrow(mentioning("is backed by"));
      await sh(obstacles[0]?.hint.replace(/.*: /, "") ?? "");
      await moves.deleteImages(VM, move);
      expect(existsSync(join(directory, "top"))).toBe(false);
      await expect(sh(`qemu-io -c 'read -P 7 0 4k' ${clone}`)).resolves.toBeDefined();
    },
  );

  it("is deleted beside an overlay only if a running guest has written to it since", async () => {
    const { images } = await plannedMove();
    await sh(`${overlay("backup", "top")}; touch -d '-1 hour' top`);
    await expect(source().moves.deleteImages(VM, { images })).rejects.toThrow(mentioning("backup"));
    await sh("touch -d '-2 hours' backup");
    await expect(source().moves.deleteImages(VM, { images, isStopped: true })).rejects.toThrow(
      mentioning("backup"),
    );
    await source().moves.deleteImages(VM, { images });
    expect(existsSync(join(directory, "top"))).toBe(false);
  });

  it("is kept for a managed VM of its host that libvirt does not know", async () => {
    const site = new VmSite();
    onTestFinished(() => site.remove());
    await site.start();
    const host = await site.host(4, configFor([4]));
    host.publishQuorum({});
    await sh(overlay("clone", "top"));
    await host.define("clone", 2, domain("clone", disk("clone"), 2));
    await until("it runs", () => host.state("clone") === "running");
    await host.setDesired("clone", "stopped");
    await until("it is stopped", () => host.components.inventory.all()[0]?.record.released?.to === null);
    expect(host.libvirt.persistentDomains.size).toBe(0);
    await expect(host.components.diskMoves.deleteImages(VM, await plannedMove())).rejects.toThrow(
      mentioning("clone is backed by"),
    );
  });
});

describe("the copy of a medium", () => {
  /** Copies the file `floppy`. `server` stands for the target's qemu-nbd. */
  function copy(send: MoveSource["send"], server: (address: string, port: number) => Promise<unknown>) {
    const request = async (_service: string, name: string, _node: number, { relay }: { relay: never }) => {
      if (name !== "machine-receive-file") return {};
      // Both hosts are this computer, so the target gets a loopback address of its own.
      const order = { ...(relay as ReturnType<typeof newMigrationRelay>), loopback: newAddress() };
      const target = await startTargetRelay(order, undefined, undefined, {
        connections: 2,
        isFileCopy: true,
      });
      onTestFinished(target.close);
      await server(order.loopback, target.port);
      return { port: target.port };
    };
    const copies = new FileCopies({ bus: { request }, source: { send }, progressed: () => {} } as never);
    const media = [{ from: join(directory, "floppy"), to: "/floppy", sizeBytes: 512, isCopied: true }];
    const sending = { address: newAddress(), signal: new AbortController().signal };
    return copies.send({ vm: VM } as never, { images: [], media } as unknown as DiskMove, sending as never);
  }
  const newAddress = () => newMigrationRelay("").loopback;

  it("is not reused while the move that has brought it may still fail", async () => {
    const checksum = async () =>
      (await new MoveTarget({ nowUs: monotonicUs }).place(join(directory, "a.iso"), 512, [])).sha256;
    await sh("truncate -s 512 a.iso; ln a.iso .quorate-move-1_1-0");
    expect(await checksum()).toBeUndefined();
    await sh("mv .quorate-move-1_1-0 other.iso");
    expect(await checksum()).toHaveLength(64);
  });

  it("reads a floppy that a guest has open for writing", async () => {
    const guest = spawn("qemu-io", ["--image-opts", "driver=qcow2,file.filename=top"], { cwd: directory });
    onTestFinished(() => void guest.kill());
    await once(guest.stdout, "data");
    await sh("ln top floppy; truncate -s 1M copy");
    await copy(files.send.bind(files), async (address, port) => {
      const options = ["-t", "-f", "raw", "-b", address, "-p", String(port), "copy"];
      const server = spawn("qemu-nbd", options, { cwd: directory });
      onTestFinished(() => void server.kill());
      await once(server, "spawn");
    });
    await expect(sh("cmp -n 65536 floppy copy")).resolves.toBeDefined();
  });

  it.runIf(process.getuid?.() === 0)("admits the actuator's user, and no VM's", async () => {
    const answers: string[] = [];
    const send: MoveSource["send"] = async (_source, { address, port }) => {
      const read = ["bash", "-c", `cat </dev/tcp/${address}/${port} || :`];
      for (const user of [vmUser(1), 0])
        answers.push((await promisify(execFile)("setpriv", [`--reuid=${user}`, ...read])).stdout);
    };
    await copy(send, (address, port) => {
      const server = createServer((socket) => socket.end("image"));
      onTestFinished(() => void server.close());
      return once(server.listen(port, address), "listening");
    });
    expect(answers).toEqual(["", "image"]);
  });
});
