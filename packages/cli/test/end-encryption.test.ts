import { type HostShell, WITHDRAW_CLEAR_REPLICATION_SCRIPT } from "@quorate/provision";
import { expect, it } from "vitest";
import { endEncryption } from "../src/commands/cluster/end-encryption.ts";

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
