/** Calls the installed hook as libvirt does. */
import { spawnSync } from "node:child_process";
import { linkSync, mkdirSync, readFileSync, rmSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { StartGuard } from "../../src/resources.ts";
import { monotonicNowUs } from "../../src/tools/host-context.ts";
import { diskOf, domainOf, entryOf, fileDisk, LIFE_STATE } from "./domains.ts";
import { ALLOWED } from "./testers.ts";

const nbd = (name: string, host: string, more = "") =>
  diskOf("network", `<source protocol='nbd' name='${name}'><host ${host}/></source>`, more, "vdb");
const SERVER = "name='127.0.0.1' port='10809'";

let root: string;
let guard: StartGuard;
const at = (path: string) => join(root, path);
const LIST = "it's state/start-guard/vms";

beforeEach(async () => {
  root = temporaryDirectory();
  const directories = { stateDir: at("it's state"), runDir: at("run") };
  // The hook names the real directories, so only its own place is moved.
  await new StartGuard({ nowUs: monotonicNowUs }, { ...directories, root }).install(ALLOWED);
  guard = new StartGuard({ nowUs: monotonicNowUs }, directories);
  mkdirSync(at("it's state/machines"), { recursive: true });
  writeFileSync(at("it's state/machines/life.state"), LIFE_STATE);
  for (const image of ["a&b 100%.raw", "shared.raw", "base.raw", "other.raw"]) writeFileSync(at(image), "");
  const base = `<backingStore type='file'><source file='${at("base.raw")}'/></backingStore>`;
  await guard.write([
    entryOf(domainOf("web 1", 1, fileDisk(at("a&amp;b 100%.raw"), base) + nbd("web", SERVER))),
    entryOf(domainOf("db", 2, fileDisk(at("shared.raw"), "<shareable/>"))),
  ]);
});
afterEach(() => rmSync(root, { recursive: true }));

/** Returns the refusal, or null. */
function call(name: string, index: number, devices = "", operation = "prepare"): string | null {
  const { status, stdout, stderr } = spawnSync(
    at("etc/libvirt/hooks/qemu.d/quorate"),
    [name, operation, "begin", "-"],
    {
      input: domainOf(name, index, devices),
      encoding: "utf8",
    },
  );
  expect(stdout).toBe("");
  return status === 0 ? null : stderr;
}

describe("the start guard's hook", () => {
  it("refuses a managed VM's name and UUID when it is started, restored or received, and at no other time", () => {
    for (const operation of ["prepare", "restore", "migrate"]) {
      expect(call("web 1", 9, "", operation)).toMatch(/virsh domrename.*web 1 is on h2\./);
      expect(call("copy", 1, "", operation)).toContain("the UUID of web 1");
      expect(call("web", 9, "", operation)).toBeNull();
    }
    expect(call("web 1", 1)).toContain("web 1: web 1 is on h2.");
    for (const operation of ["reconnect", "start", "started", "stopped", "release", "attach", "new"])
      expect(call("web 1", 1, "", operation)).toBeNull();
  });

  it("refuses its disks under any spelling", () => {
    symlinkSync(root, at("link"));
    linkSync(at("a&b 100%.raw"), at("hard.raw"));
    for (const disk of [
      fileDisk(at("a&amp;b 100%.raw")),
      fileDisk(`${root}//./link/a&amp;b 100%.raw`),
      fileDisk(at("hard.raw"), "<shareable/>"),
      fileDisk(at("base.raw")),
      nbd("web", "name='127.0.0.1'"),
      nbd("web", "name='localhost' port='10809'"),
    ])
      expect(call("copy", 9, fileDisk(at("other.raw"), "", "vdc") + disk), disk).toMatch(
        /disk vd[ab] .* web 1/,
      );
    expect(call("copy", 9, fileDisk(at("shared.raw")))).toContain("disk of db");
  });

  it("lets pass other disks, readers, clones of one base, and a disk that both VMs share", () => {
    const onBase = `<backingStore type='file'><source file='${at("base.raw")}'/><backingStore/></backingStore>`;
    for (const disk of [
      fileDisk(at("other.raw"), onBase),
      fileDisk(at("missing.raw")),
      fileDisk(at("a&amp;b 100%.raw"), "<readonly/>"),
      fileDisk(at("shared.raw"), "<shareable/>"),
      nbd("web2", SERVER),
      nbd("web", "name='127.0.0.1' port='10810'"),
      nbd("web", "name='127.0.0.2'"),
      "<disk type='file' device='cdrom'><target dev='hdc'/></disk>",
    ])
      expect(call("copy", 9, disk), disk).toBeNull();
  });

  it("lets pass what Quorate permits, until that is revoked or has expired", () => {
    guard.permit("web 1");
    expect([call("web 1", 1), call("db", 2)]).toEqual([null, expect.any(String)]);
    utimesSync(at("run/start-guard/start/web 1"), 1, 1);
    expect(call("web 1", 1)).not.toBeNull();
    guard.permit("web 1");
    expect(call("web 1", 1)).toBeNull();
    guard.revoke("web 1");
    expect(call("web 1", 1)).not.toBeNull();
  });

  it("lets pass a free VM itself, but no other on its disk", async () => {
    const disk = fileDisk(at("other.raw"));
    await guard.write([{ ...entryOf(domainOf("free", 3, disk)), isFree: true }]);
    expect([call("free", 3, disk), call("copy", 9, disk)]).toEqual([null, expect.any(String)]);
  });

  it.each<[string, () => Promise<void> | void]>([
    ["no VM is managed", () => guard.write([])],
    [
      "an older version has started",
      () => writeFileSync(at("it's state/machines/life.state"), '{"incarnation":2}'),
    ],
    ["the state is removed", () => rmSync(at("it's state"), { recursive: true })],
    ["the check is missing", () => rmSync(at("it's state/start-guard/check.pl"))],
    ["the check is damaged", () => writeFileSync(at("it's state/start-guard/check.pl"), "print 'x'; die")],
    ["the list is garbage", () => writeFileSync(at(LIST), "\0\t\t\t\t\n\n\t\nweb 1\n")],
  ])("lets everything pass if %s", async (_what, change) => {
    await change();
    expect(call("web 1", 1)).toBeNull();
  });

  it("uses the complete lines of a truncated list, as the service does", async () => {
    writeFileSync(at(LIST), readFileSync(at(LIST), "utf8").slice(0, -3));
    expect([call("web 1", 1), call("db", 2)]).toEqual([expect.any(String), null]);
    expect(await guard.read()).toMatchObject([
      { name: "web 1", diskKeys: expect.arrayContaining([`alone:file:${at("a&b 100%.raw")}`]) as unknown },
    ]);
  });
});
