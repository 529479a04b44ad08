/** Which backing images a VM's user is given. A local directory stands in for the VM's own mount of NFS 3. */
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { mentioning } from "@quorate/testing";
import { beforeEach, expect, it } from "vitest";
import { parseDomain } from "../../src/definition/parse-domain.ts";
import { hostImagesOf } from "../../src/definition/read-disks.ts";
import { vmUser } from "../../src/definition/vm-number.ts";
import { mountsDirectoryOf, privatePath } from "../../src/storage/nfs/exports.ts";
import { HostShell } from "../../src/storage/nfs/host-shell.ts";
import { grantImages } from "../../src/storage/nfs/images.ts";
import { monotonicNowUs } from "../../src/tools/host-context.ts";

const number = process.pid;
const [USER, OTHER] = [vmUser(number), vmUser(number + 1)];
const cwd = privatePath(number, "/srv/vms");
const marks = [{ path: "/srv/vms", address: "10.0.9.1", port: "2049", directory: cwd, version: "3" }];

function sh(script: string): void {
  expect(spawnSync("sh", ["-ec", script], { cwd, encoding: "utf8" })).toMatchObject({ status: 0 });
}

function canRead(file: string): boolean {
  const asUser = [`--reuid=${USER}`, `--regid=${USER}`, "--clear-groups"];
  return spawnSync("setpriv", [...asUser, "head", "-c1", file], { cwd }).status === 0;
}

const setBacking = (file: string, of = "top") => sh(`qemu-img rebase -u -f qcow2 -F qcow2 -b ${file} ${of}`);
const named = (file: string, below = "") =>
  `<backingStore type='file'><format type='qcow2'/><source file='/srv/vms/${file}'/>${below}</backingStore>`;

function start(chain = "") {
  const disk = `<driver type='qcow2'/><source file='/srv/vms/top'/>${chain}<target dev='vda'/>`;
  const xml = `<domain><name>web</name><devices><disk type='file'>${disk}</disk></devices></domain>`;
  const vm = { vm: "web", number, marks, images: hostImagesOf(parseDomain(xml, "web")) };
  return grantImages(new HostShell({ nowUs: monotonicNowUs }), vm, "start");
}

beforeEach(() => {
  mkdirSync(cwd, { recursive: true });
  sh(`for each in top base other; do qemu-img create -q -f qcow2 $each 1M; chmod 600 $each; done
    chown ${OTHER} other`);
  return () => rmSync(mountsDirectoryOf(number), { recursive: true });
});

it.each(["<backingStore/>", named("base"), named("base", "<backingStore/>")])(
  "ignores the header of an image that the definition follows with %s",
  async (chain) => {
    sh("chown 0 other");
    setBacking("other");
    expect((await start(chain)).size).toBe(0);
    expect([canRead("top"), canRead("base"), canRead("other")]).toEqual([
      true,
      chain.includes("base"),
      false,
    ]);
  },
);

it.each([
  ["as its owner", "true"],
  ["by an ACL entry", `chown 1 other; setfacl -m u:${OTHER}:rw other`],
])(
  "refuses a header that the VM can have written, if it names a disk that another VM has %s",
  async (_, script) => {
    await start();
    setBacking("other");
    sh(script);
    await expect(start()).rejects.toThrow(mentioning("another VM"));
    expect(canRead("other")).toBe(false);
  },
);

it("refuses the same through a further image, with a remedy that works", async () => {
  await start();
  setBacking("base");
  setBacking("other", "base");
  const { message, hint } = (await start().catch((error: unknown) => error)) as Error & { hint: string };
  expect([message, canRead("other")]).toEqual([mentioning("/srv/vms/other", "another VM"), false]);
  await expect(start(named("base", named("other")))).resolves.toBeDefined();
  sh(`setfacl -b other; ${hint.split(": ").at(-1)}`);
  expect((await start()).size).toBe(2);
});

it("starts a clone of another VM's disk, and starts it again", async () => {
  sh(`chown ${OTHER} base`);
  setBacking("other");
  setBacking("base", "other");
  for (const found of [await start(), await start()]) expect(found.size).toBe(2);
  expect([canRead("other"), canRead("base")]).toEqual([true, true]);
});

it("follows a later change to a base image that other VMs only read", async () => {
  await start();
  sh(`setfacl -m u:${OTHER}:r base`);
  setBacking("base");
  await start();
  expect(canRead("base")).toBe(true);
});
