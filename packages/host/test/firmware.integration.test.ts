import { readFileSync, rmSync, statSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { seededBytes, temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { FirmwareDisk, firmwareOf, withoutSharedFiles } from "../src/resources.ts";
import { monotonicNowUs } from "../src/tools/host-context.ts";

const UUID = "00000000-0000-4000-8000-000000000001";
const NVRAM = "/var/lib/libvirt/qemu/nvram";
const TPM = `/var/lib/libvirt/swtpm/${UUID}`;
const firmware = (inner: string) =>
  firmwareOf(`<domain><name>web 1</name><uuid>${UUID}</uuid>${inner}</domain>`);
const tpm = (backend: string) => `<devices><tpm>${backend}</tpm></devices>`;

describe("the firmware files of a definition", () => {
  it.each([
    ["<os/>", []],
    ["<os firmware='bios'/>", []],
    ["<os firmware='efi'/>", [`${NVRAM}/web 1_VARS.fd`]],
    ["<os firmware='efi'><nvram format='qcow2'/></os>", [`${NVRAM}/web 1_VARS.qcow2`]],
    ["<os firmware='efi'><loader stateless='yes'/></os>", []],
    ["<os><loader type='pflash' readonly='no'>/all.fd</loader></os>", []],
    ["<os><loader type='pflash' readonly='yes'>/code.fd</loader><nvram>/a//b.fd</nvram></os>", ["/a/b.fd"]],
    ["<os firmware='efi'><nvram type='file'><source file='/b.fd'/></nvram></os>", ["/b.fd"]],
    ["<os firmware='efi'><nvram type='network'><source protocol='iscsi'/></nvram></os>", []],
    [tpm("<backend type='emulator'/>"), [`${TPM}/tpm2/tpm2-00.permall`]],
    [tpm("<backend type='emulator' version='1.2'/>"), [`${TPM}/tpm1.2/tpm-00.permall`]],
    [tpm("<backend type='emulator'><source type='dir' path='/t'/></backend>"), ["/t/tpm2-00.permall"]],
    [tpm("<backend type='emulator' persistent_state='no'/>"), []],
    [tpm("<backend type='passthrough'/>"), []],
  ])("with %s are %j", (inner, paths) => {
    expect(firmware(inner)?.files.map(({ path }) => path) ?? []).toEqual(paths);
  });

  it("do not include those on a shared mount", () => {
    const both = firmware(
      `<os firmware='efi'><nvram>/srv/all/b.fd</nvram></os>${tpm("<backend type='emulator'/>")}`,
    );
    expect(withoutSharedFiles(both, ["/srv/all"])?.files).toMatchObject([{ kind: "tpm2" }]);
    expect(withoutSharedFiles(both, ["/srv/all", "/var/lib/libvirt"])).toBeNull();
  });
});

describe("a firmware file", () => {
  const file = { kind: "nvram", path: "/vars.fd", slot: "/vars.fd" } as const;
  let [root, path] = ["", ""];
  let disk: FirmwareDisk;
  beforeEach(() => {
    root = temporaryDirectory();
    path = join(root, file.path);
    disk = new FirmwareDisk({ nowUs: monotonicNowUs }, root);
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("is installed for its owner only, and what it replaces is kept", async () => {
    expect([await disk.stamps([file]), await disk.read(file)]).toEqual([[""], null]);
    writeFileSync(path, "new");
    const content = await disk.read(file);
    writeFileSync(path, "old");
    const before = await disk.stamps([file]);
    await disk.install(file, { gzip: content?.gzip ?? "" }, UUID);
    expect([readFileSync(path, "utf8"), readFileSync(`${path}.replaced`, "utf8")]).toEqual(["new", "old"]);
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect(await disk.stamps([file])).not.toEqual(before);
  });

  it("may have the 64 MiB of an ARM guest", { timeout: 60_000 }, async () => {
    writeFileSync(path, "variables");
    truncateSync(path, 64 * 1024 * 1024);
    expect((await disk.read(file))?.gzip.length).toBeLessThan(100_000);
  });

  it.each([
    ["a link", () => symlinkSync(import.meta.filename, path)],
    ["too large for a message", () => writeFileSync(path, seededBytes(1_100_000, "firmware"))],
  ])("is not read if it is %s", async (_what, make) => {
    make();
    await expect(disk.read(file)).rejects.toMatchObject({ code: "FIRMWARE_STATE_UNAVAILABLE" });
  });
});
