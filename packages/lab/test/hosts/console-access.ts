import { expect } from "vitest";
import { z } from "zod";
import type { DebianHost } from "../../src/debian/debian-host.ts";

const API = "http://127.0.0.1:7405/api/v1";
const EntrySchema = z.record(z.string(), z.unknown());

/** Uses a token of the role vm-operator on two hosts, and reads what the journal and journald have recorded. */
export async function checkConsoleAccess(first: DebianHost, second: DebianHost): Promise<void> {
  const secret = (
    await first.run("quorate token create anna --role vm-operator --expires 1h | tail -n 1")
  ).trim();
  const asNobody = (path: string) => first.run(`setpriv --reuid=nobody curl -s ${API}/${path}`);
  expect(await asNobody("status")).toContain("LOGIN_REFUSED");
  expect(await asNobody("verdict")).toMatch(/^\{"verdict":"[A-Z]+"\}/);
  expect(await first.run("quorate token list")).toMatch(/anna +vm-operator +\d{4}-/);
  const login = (text: string) => first.run(`curl -si ${API}/session --json '{"secret":"${text}"}'`);
  const cookie = /^set-cookie: ([^;]*)/im.exec(await login(secret))?.[1] ?? "";
  const curl = `curl -s -H 'cookie: ${cookie}'`;
  await expect.poll(() => second.run(`${curl} ${API}/session`), { timeout: 10_000 }).toContain("anna");
  await login("not-a-secret");
  await first.run(`${curl} ${API}/actions --json '{"action":"vm.forget","vm":"a\\nQUORATE_BY=root"}'`);
  await first.run(`${curl} -X DELETE ${API}/session`);
  expect(await second.run(`${curl} ${API}/session`)).not.toContain("anna");
  await first.run("quorate token revoke anna; ! quorate token revoke anna");

  const revoke = "quorate token revoke anna";
  const expected = [
    ["CONSOLE_LOGIN", "anna", undefined],
    ["LOGIN_FAILED", undefined, undefined],
    ["REQUEST_REFUSED", "anna", String.raw`quorate vm forget 'a\nQUORATE_BY=root'`],
    ["CONSOLE_LOGOUT", "anna", undefined],
    ...["GIVEN", "SUCCEEDED", "GIVEN", "FAILED"].map((end) => [`COMMAND_${end}`, "root", revoke]),
  ];
  const copy = () => first.run(`journalctl -t quorate-audit _UID=0 -o json -n ${expected.length}`);
  const entries = async () =>
    (await copy())
      .trim()
      .split("\n")
      .map((line) => EntrySchema.parse(JSON.parse(line)))
      .map((entry) => [entry["QUORATE_CODE"], entry["QUORATE_BY"], entry["QUORATE_COMMAND"]]);
  await expect.poll(entries, { timeout: 10_000 }).toEqual(expected);
  const trail = await first.run(`quorate log --audit -n ${expected.length}`);
  expect(trail.match(/\w+(?=\)$)/gm)).toEqual(expected.map(([code]) => code));
  for (const text of [secret, "not-a-secret"]) expect(trail + (await copy())).not.toContain(text);
}
