import { chmodSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { QuorateError } from "@quorate/contracts";
import { temporaryDirectory } from "@quorate/testing";
import { expect, it, onTestFinished } from "vitest";
import { parseNotifyFile, readNotifyFile } from "../src/notify-file.ts";
import { receiversById } from "../src/receiver-ids.ts";
import { receiverOf } from "./fixture.ts";

function refusalOf(read: () => unknown): string {
  try {
    read();
  } catch (error) {
    if (error instanceof QuorateError && error.code === "NOTIFY_INVALID")
      return `${error.message} ${error.hint}`;
    throw error;
  }
  throw new Error("it was accepted");
}

it("reads a file from Windows, with pasted quotes and two receivers of a kind", () => {
  const text =
    "\uFEFF# ours\r\nslack {\r\n\turl: “https://a.example/x”\r\n}\r\nslack {\r\n url: https://b.example\r\n}";
  expect(parseNotifyFile(text, "f")).toMatchObject([
    { name: "slack", url: new URL("https://a.example/x") },
    { name: "slack 2" },
  ]);
});

it("a receiver's id follows from its settings and the cluster's key, and not from its place", () => {
  const idsOf = (key: string, ...paths: string[]) => {
    const text = paths.map((path) => `webhook {\nurl: https://a.example/${path}\n}\n`).join("");
    return [...receiversById(parseNotifyFile(text, "f"), key).keys()];
  };
  const [first, second, ...alike] = idsOf("key", "a", "SECRET", "a");
  expect(idsOf("key", "SECRET")).toEqual([second]);
  expect(new Set([first, second, ...alike, ...idsOf("other key", "SECRET")]).size).toBe(4);
  expect(second).toMatch(/^webhook:[\w-]{8}$/);
});

it("reads lists of addresses, and arguments in quotes", () => {
  expect(receiverOf("mail", "to: root, a.b+c@example.org;")).toMatchObject({
    to: ["root", "a.b+c@example.org"],
  });
  expect(receiverOf("command", `run: /bin/page --to "night shift" '$x'`)).toMatchObject({
    argv: ["/bin/page", "--to", "night shift", "$x"],
  });
});

it.each([
  ["https://hooks.example/SECRET", 1],
  ["SECRET {\n}", 1],
  ["slack {\nSECRET\n}", 2],
  ["slack {\nSECRET: 1\n}", 2],
  ["slack {\nurl: hooks.example/SECRET\n}", 2],
  ["slack {\nurl: https://a.example/SECRET # ours\n}", 2],
  ["slack {\nurl: https://u:SECRET%@a.example/\n}", 2],
  ["slack {\nurl: https://a.example/SECRET\nurl: https://a.example/SECRET\n}", 3],
  ["\ntelegram {\ntoken: 1:SECRET\n}", 2],
  ["telegram {\ntoken: SECRET/../x\nchat_id: 1\n}", 2],
  ["ntfy {\nurl: https://SECRET.example/\n}", 2],
  ["webhook {\nurl: https://a.example\ntoken: Bearer SECRET\n}", 3],
  ["mail {\nto: -oSECRET\n}", 2],
  ["command {\nrun: SECRET\n}", 2],
  ["command {\nrun: /bin/echo $QUORATE_TITLE | SECRET\n}", 2],
  ["# SECRET", 1],
])("refuses %j with its line, and quotes nothing", (text, line) => {
  const refusal = refusalOf(() => parseNotifyFile(text, "notify.conf"));
  expect(refusal).toContain(`notify.conf:${line}: `);
  expect(refusal).not.toMatch(/secret/i);
});

it("refuses a file that others can read or write, a link and a directory", () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "notify.conf");
  writeFileSync(path, "mail {\nto: root\n}\n", { mode: 0o600 });
  expect(readNotifyFile(path).receivers).toHaveLength(1);
  symlinkSync(path, `${path}.link`);
  expect(refusalOf(() => readNotifyFile(`${path}.link`))).toContain("link");
  expect(refusalOf(() => readNotifyFile(directory))).toContain("regular");
  for (const mode of [0o640, 0o602]) {
    chmodSync(path, mode);
    expect(refusalOf(() => readNotifyFile(path))).toContain(`chmod 600 ${path}`);
  }
});
