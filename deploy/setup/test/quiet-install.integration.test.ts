// The set-up temporarily changes two system settings: policy-rc.d and the services that start at boot. Both must be
// restored exactly, however the set-up ends.
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import {
  beginQuietInstall,
  bootLinks,
  disableNewBootLinks,
  hasQuietInstallLeftovers,
  recoverQuietInstall,
} from "../steps/quiet-install.ts";

let systemRoot = "";
let policy = "";

beforeEach(() => {
  systemRoot = mkdtempSync(join(tmpdir(), "quorate-machine-"));
  policy = join(systemRoot, "usr/sbin/policy-rc.d");
  mkdirSync(dirname(policy), { recursive: true });
});

afterEach(() => {
  rmSync(systemRoot, { recursive: true, force: true });
});

function writeTheirPolicy(): void {
  writeFileSync(policy, "#!/bin/sh\n# theirs\nexit 104\n");
  chmodSync(policy, 0o751);
  utimesSync(policy, 1_000_000, 2_000_000);
}

function expectTheirPolicy(): void {
  expect(readFileSync(policy, "utf8")).toBe("#!/bin/sh\n# theirs\nexit 104\n");
  const status = lstatSync(policy);
  expect(status.mode & 0o7777).toBe(0o751);
  expect(status.mtimeMs).toBe(2_000_000_000);
  expect(status.nlink).toBe(1);
  expectNoRemains();
}

function expectNoRemains(): void {
  expect(hasQuietInstallLeftovers(systemRoot)).toBe(false);
  const names = readdirSync(dirname(policy));
  expect(names.filter((name) => name !== "policy-rc.d")).toEqual([]);
  expect(existsSync(join(systemRoot, "run/systemd/system-preset/00-quorate-setup.preset"))).toBe(false);
}

function inAnotherProcess(body: string): number | null {
  const module = join(import.meta.dirname, "../steps/quiet-install.ts");
  const script = `import { beginQuietInstall } from ${JSON.stringify(module)};
const undo = beginQuietInstall(${JSON.stringify(systemRoot)});
${body}`;
  return spawnSync(process.execPath, ["--input-type=module", "-e", script], { stdio: "ignore" }).status;
}

describe("policy-rc.d", () => {
  test("refuses everything during the installation, and the original is restored afterwards", () => {
    writeTheirPolicy();
    const undo = beginQuietInstall(systemRoot);
    expect(spawnSync(policy, ["nats-server", "start"]).status).toBe(101);
    undo();
    expectTheirPolicy();
    undo();
    expectTheirPolicy();
  });

  test("is removed afterwards if there was none before", () => {
    const undo = beginQuietInstall(systemRoot);
    expect(spawnSync(policy, ["corosync", "start"]).status).toBe(101);
    undo();
    expect(existsSync(policy)).toBe(false);
    expectNoRemains();
  });

  test("a symlink is restored as a symlink, and its target is not written", () => {
    writeFileSync(join(systemRoot, "elsewhere"), "theirs");
    symlinkSync("../../elsewhere", policy);
    beginQuietInstall(systemRoot)();
    expect(readlinkSync(policy)).toBe("../../elsewhere");
    expect(readFileSync(join(systemRoot, "elsewhere"), "utf8")).toBe("theirs");
    expectNoRemains();
  });

  test.each([
    ["an error nobody caught", "throw new Error('planted');", 1],
    ["process.exit in the middle", "process.exit(7);", 7],
  ])("is restored after %s", (_what, body, exitCode) => {
    writeTheirPolicy();
    expect(inAnotherProcess(body)).toBe(exitCode);
    expectTheirPolicy();
  });

  test("is restored by the next set-up after a SIGKILL", () => {
    writeTheirPolicy();
    expect(inAnotherProcess("process.kill(process.pid, 'SIGKILL');")).toBe(null);
    expect(hasQuietInstallLeftovers(systemRoot)).toBe(true);
    expect(spawnSync(policy).status).toBe(101);
    expect(recoverQuietInstall(systemRoot)).toBe(true);
    expectTheirPolicy();
    expect(recoverQuietInstall(systemRoot)).toBe(false);
  });

  test("after a SIGKILL, a second installation backs up the original, not the temporary one", () => {
    writeTheirPolicy();
    inAnotherProcess("process.kill(process.pid, 'SIGKILL');");
    beginQuietInstall(systemRoot)();
    expectTheirPolicy();
  });

  test("the original is untouched if the set-up is killed between backup and replacement", () => {
    writeTheirPolicy();
    linkSync(policy, `${policy}.before-quorate`);
    expect(recoverQuietInstall(systemRoot)).toBe(true);
    expectTheirPolicy();
  });
});

describe("services that start at boot", () => {
  function writeLink(path: string, target: string): void {
    const link = join(systemRoot, path);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(target, link);
  }

  test("new links are removed and existing ones stay", () => {
    writeLink("etc/systemd/system/multi-user.target.wants/ssh.service", "/lib/systemd/system/ssh.service");
    writeLink("etc/systemd/system/sshd.service", "/lib/systemd/system/ssh.service");
    writeLink("etc/rc3.d/S01dbus", "../init.d/dbus");
    const before = bootLinks(systemRoot);
    writeLink(
      "etc/systemd/system/multi-user.target.wants/nats-server.service",
      "/lib/systemd/system/nats-server.service",
    );
    writeLink("etc/systemd/system/sockets.target.wants/some.socket", "/lib/systemd/system/some.socket");
    writeLink("etc/rc3.d/S01corosync", "../init.d/corosync");
    expect(disableNewBootLinks(before, systemRoot)).toEqual([
      "corosync",
      "nats-server.service",
      "some.socket",
    ]);
    expect(bootLinks(systemRoot)).toEqual(before);
    expect(readlinkSync(join(systemRoot, "etc/rc3.d/K01corosync"))).toBe("../init.d/corosync");
  });

  test("nothing is changed if there are no new links", () => {
    writeLink("etc/rc3.d/S01dbus", "../init.d/dbus");
    expect(disableNewBootLinks(bootLinks(systemRoot), systemRoot)).toEqual([]);
  });
});
