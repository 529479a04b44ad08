import { spawnSync } from "node:child_process";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CLEAR_REPLICATION_MARKER, IPSEC_REQID, VmRecordSchema } from "@quorate/contracts";
import { temporaryDirectory } from "@quorate/testing";
import { beforeEach, expect, it } from "vitest";
import {
  ALLOW_ENCRYPTION_SCRIPT,
  CLEAR_REPLICATION_SCRIPT,
  installStoredScript,
  WITHDRAW_CLEAR_REPLICATION_SCRIPT,
} from "../src/index.ts";

const GO_BACK = installStoredScript("before", "1.1.0", { isInClear: true });

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
  return () => rmSync(directory, { recursive: true });
});

/** Runs a script in the test's directory, with shell functions in place of `ip` and the package manager. */
function run(script: string, { dpkgStatus = 0, policies = "" } = {}) {
  const standIns = `ip() { echo '${policies}'; }`;
  const manager = `format=deb; package() { if [ "$1" = field ]; then echo 1.1.0; else touch installed; [ ${dpkgStatus} = 0 ] || fail dpkg; fi; }`;
  const input = `${standIns}\n${script}`
    .replaceAll("/run/quorate-setup.lock", join(directory, "lock"))
    .replaceAll(/\/run\/quorate|\/var\/cache\/quorate\/packages|\/var\/lib\/quorate\/machines/g, directory)
    .replace(/^package\(\) \{[^]*?^\}/m, () => manager);
  writeFileSync(join(directory, "script"), input);
  const { status } = spawnSync("sh", [join(directory, "script")]);
  const dateOf = (name: string) => statSync(join(directory, name), { throwIfNoEntry: false })?.mtimeMs;
  return { status, marker: dateOf(CLEAR_REPLICATION_MARKER), isInstalled: dateOf("installed") !== undefined };
}

it("a repeated downgrade keeps an installation's request for clear replication, and withdraws only its own", () => {
  expect(run(CLEAR_REPLICATION_SCRIPT).marker).toBeDefined();
  expect(run(WITHDRAW_CLEAR_REPLICATION_SCRIPT).marker).toBeUndefined();
  const { status, marker } = run(GO_BACK);
  expect(status).toBe(0);
  expect(marker).toBeGreaterThan(Date.now());
  expect(run(CLEAR_REPLICATION_SCRIPT).marker).toBe(marker);
  expect(run(WITHDRAW_CLEAR_REPLICATION_SCRIPT).marker).toBe(marker);
  expect(run(ALLOW_ENCRYPTION_SCRIPT).marker).toBeUndefined();
});

it("a host is not ready for 1.1.0 while it has a mark of Quorate's own", () => {
  const statusWith = (mark: object) => {
    const unprotected = VmRecordSchema.shape.unprotected.parse({ revision: 2, stage: "open", ...mark });
    const records = [{ unprotected, moved: { cause: "drain" } }];
    writeFileSync(join(directory, "records.state"), JSON.stringify({ records }));
    return run(CLEAR_REPLICATION_SCRIPT).status;
  };
  expect([statusWith({ cause: "disk" }), statusWith({})]).toEqual([1, 0]);
});

it("an installation that fails lets its host encrypt again, without the command that began it", () => {
  expect(run(GO_BACK, { dpkgStatus: 1 })).toEqual({ status: 1, marker: undefined, isInstalled: true });
});

it("1.1.0 is not installed on a host that encrypts", () => {
  const policies = `reqid ${IPSEC_REQID} mode transport`;
  expect(run(GO_BACK, { policies })).toEqual({ status: 1, marker: undefined, isInstalled: false });
});

it("an upgrade removes the request that an interrupted downgrade has left", () => {
  run(GO_BACK);
  const upgrade = installStoredScript("next", "1.1.0", { isInClear: false });
  expect(run(upgrade)).toMatchObject({ status: 0, marker: undefined });
});
