import {
  ALLOW_ENCRYPTION_SCRIPT,
  HOLD_CLEAR_REPLICATION_SCRIPT,
  type HostShell,
  SSH_FAILED,
  WITHDRAW_CLEAR_REPLICATION_SCRIPT,
} from "@quorate/provision";
import { expect, it } from "vitest";
import { endEncryption } from "../src/commands/cluster/downgrade.ts";

/** Host b encrypts until it has been asked this often. */
function cluster(asksOfB: number) {
  const asked = new Set<string>();
  let left = asksOfB;
  const shell = (host: string) =>
    ({
      run: async (script: string) => {
        if (script === WITHDRAW_CLEAR_REPLICATION_SCRIPT) return { code: asked.delete(host) ? 0 : 1 };
        asked.add(host);
        return { code: host === "b" && (left -= 1) > 0 ? 1 : 0 };
      },
    }) as HostShell;
  const end = () =>
    endEncryption([{ host: "a" }, { host: "b" }], { shell }, () => {}, { everyMs: 0, limitMs: 0 });
  return { asked, end };
}

it("a downgrade waits until all hosts replicate in clear, and withdraws its request when it ends", async () => {
  const { asked, end } = cluster(2);
  const request = await end();
  expect([...asked]).toEqual(["a", "b"]);
  asked.clear();
  await request.repeat();
  expect([...asked]).toEqual(["a", "b"]);
  await request[Symbol.asyncDispose]();
  expect([...asked]).toEqual([]);
});

it("a downgrade is refused while a host encrypts, and the others may encrypt again", async () => {
  const { asked, end } = cluster(3);
  await expect(end()).rejects.toThrow("still encrypted on b,");
  expect([...asked]).toEqual([]);
});

it.each([
  {
    hold: 0,
    install: SSH_FAILED,
    scripts: [HOLD_CLEAR_REPLICATION_SCRIPT, "install", HOLD_CLEAR_REPLICATION_SCRIPT],
  },
  { hold: 1, install: 0, scripts: [HOLD_CLEAR_REPLICATION_SCRIPT, ALLOW_ENCRYPTION_SCRIPT] },
])("an installation needs a host in clear, and keeps it so without its connection (%#)", async (row) => {
  const scripts: string[] = [];
  const codes: Record<string, number> = { [HOLD_CLEAR_REPLICATION_SCRIPT]: row.hold, install: row.install };
  const run = async (script: string) => {
    scripts.push(script);
    return { code: codes[script] ?? 0, stdout: "", stderr: "" };
  };
  const request = await endEncryption([{ host: "a" }], { shell: (name) => ({ name, run }) }, () => {});
  expect((await request.install("a", "install")).code).not.toBe(0);
  await request[Symbol.asyncDispose]();
  expect(scripts.slice(1)).toEqual(row.scripts);
});
