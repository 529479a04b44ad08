import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { flatten } from "../component.ts";
import { natsServer } from "../nats-server.ts";
import { describeNode } from "../node-release.ts";
import { bundledPackages } from "../npm-packages.ts";
import { ROOT, scratch } from "./inspect.ts";

const MODULES = `mod\tgithub.com/nats-io/nats-server/v2\tv2.15.3\t
dep\tgithub.com/nats-io/nkeys\tv0.4.16\th1:a=
dep\tgolang.org/x/sys\tv0.1.0
=>\tgolang.org/x/sys\tv0.49.0\th1:b=
`;

/** The start of a program for amd64, and Go's record of its modules. */
function program(modules = MODULES, symbols = ""): Buffer {
  const head = Buffer.alloc(64);
  head.write("\x7fELF", "latin1");
  head.writeUInt16LE(62, 18);
  head.write("\xff Go buildinf:", 32, "latin1");
  const length = Buffer.from([(modules.length & 0x7f) | 0x80, modules.length >> 7]);
  return Buffer.concat([head, Buffer.from("\x08go1.27.2"), length, Buffer.from(modules + symbols)]);
}

function directoryWith(files: Record<string, string | Buffer>): string {
  const directory = scratch();
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), content);
  }
  return directory;
}

it("a supplied nats-server is described by the modules that Go recorded in it", () => {
  const directory = directoryWith({
    "nats-server": program(),
    LICENSE: "of the server",
    "vendor/stdlib/LICENSE": "of Go",
    "vendor/github.com/nats-io/nkeys/LICENSE": "of nkeys",
    "vendor/golang.org/x/sys/LICENSE": "of sys",
  });
  expect(flatten([natsServer(ROOT, directory, "amd64")]).map(({ purl, notice }) => [purl, notice])).toEqual([
    ["pkg:golang/github.com/nats-io/nats-server/v2@v2.15.3", "of the server"],
    ["pkg:golang/stdlib@1.27.2", "of Go"],
    ["pkg:golang/github.com/nats-io/nkeys@v0.4.16", "of nkeys"],
    ["pkg:golang/golang.org/x/sys@v0.49.0", "of sys"],
  ]);
});

it.each([
  ["a script", "#!/bin/sh\n", "amd64", "not a Linux program"],
  ["another architecture", program(), "arm64", "is for amd64"],
  ["too new a glibc", program(MODULES, "\0GLIBC_2.38"), "amd64", "glibc 2.38"],
  ["a build without modules", program(""), "amd64", "Go modules"],
] as const)("a supplied nats-server is refused: %s", (_case, content, architecture, cause) => {
  const directory = directoryWith({ "nats-server": content, LICENSE: "text" });
  expect(() => natsServer(ROOT, directory, architecture)).toThrow(cause);
});

it("a supplied Node is refused without its licence, or if it is too old", () => {
  const header = ["MAJOR_VERSION 22", "MINOR_VERSION 1", "PATCH_VERSION 0"].map(
    (one) => `#define NODE_${one}\n`,
  );
  const files = { "bin/node": program(), "include/node/node_version.h": header.join("") };
  expect(() => describeNode(ROOT, directoryWith(files), "amd64")).toThrow("LICENSE");
  expect(() => describeNode(ROOT, directoryWith({ ...files, LICENSE: "text" }), "amd64")).toThrow("22.1.0");
});

it("two versions of an npm package in the bundles are both listed", () => {
  const manifest = (name: string, version: string) => JSON.stringify({ name, version, license: "MIT" });
  const sources = ["node_modules/@a/b/index.js", "node_modules/c/node_modules/@a/b/index.js", "src/main.ts"];
  const root = directoryWith({
    "services/one/dist/main.js": "",
    "services/one/dist/main.js.map": JSON.stringify({ sources: sources.map((path) => `../../../${path}`) }),
    "node_modules/@a/b/package.json": manifest("@a/b", "1.0.0"),
    "node_modules/c/node_modules/@a/b/package.json": manifest("@a/b", "2.0.0"),
    "node_modules/rolldown/package.json": manifest("rolldown", "1.0.0"),
  });
  expect(bundledPackages(root).map(({ purl }) => purl)).toEqual([
    "pkg:npm/%40a/b@1.0.0",
    "pkg:npm/%40a/b@2.0.0",
    "pkg:npm/rolldown@1.0.0",
  ]);
});
