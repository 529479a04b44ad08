import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ClusterConfig, COMMON_KEY } from "@quorate/contracts";
import { makeHostKey } from "@quorate/runtime";
import { SEED, temporaryDirectory } from "@quorate/testing";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { CookieSigner } from "../src/cookie-signer.ts";

/** Nodes 2 and 4, which have the common key at first. */
function cluster() {
  const keysDir = temporaryDirectory();
  const authkeyFile = join(keysDir, "authkey");
  writeFileSync(authkeyFile, "k".repeat(128));
  writeFileSync(join(keysDir, "route-password"), "p".repeat(43));
  const keys = new Map([2, 4].map((id) => [id, [COMMON_KEY]]));
  const read = () => ({ nodes: [...keys].map(([id, names]) => ({ id, keys: names })) }) as ClusterConfig;
  const rotate = () => keys.forEach((_, id) => keys.set(id, [makeHostKey(keysDir, id).name]));
  const signerOf = (id: number) => new CookieSigner({ read }, authkeyFile, id);
  return { keysDir, keys, rotate, two: signerOf(2), four: signerOf(4) };
}

it("accepts another host's cookie until the keys are rotated", () => {
  const { rotate, two, four } = cluster();
  for (let round = 0; round < 2; round += 1) {
    const cookie = four.sign("anna");
    expect(two.open(cookie)).toBe("anna");
    rotate();
    expect([two.open(cookie), four.open(cookie)]).toEqual([null, null]);
  }
});

it("accepts nothing that a removed host can sign", () => {
  const { keys, rotate, two, four } = cluster();
  rotate();
  const [withOwnKey, kept] = [four.sign("root"), two.sign("anna")];
  keys.delete(4);
  const withCommonKey = four.sign("root");
  expect([withOwnKey, withCommonKey, kept].map((each) => two.open(each))).toEqual([null, null, "anna"]);
});

it.each(["authkey", "route-password"])(
  "accepts nothing from a process that has the host's key, but not %s",
  (file) => {
    const { keysDir, rotate, two } = cluster();
    const path = join(keysDir, file);
    const secret = readFileSync(path);
    for (let round = 0; round < 2; round += 1) {
      writeFileSync(path, "x".repeat(128));
      const cookie = two.sign("root");
      writeFileSync(path, secret);
      expect(two.open(cookie)).toBeNull();
      rotate();
    }
  },
);

it.each([false, true])("opens no other body than the signed one (own keys: %s)", async (hasOwnKeys) => {
  const { rotate, two } = cluster();
  if (hasOwnKeys) rotate();
  const cookie = two.sign("anna");
  const place = fc.nat(cookie.length);
  const edit = fc.property(place, fc.nat(8), fc.string({ unit: "binary" }), (at, removed, added) => {
    expect([null, "anna"]).toContain(two.open(cookie.slice(0, at) + added + cookie.slice(at + removed)));
  });
  await fc.assert(edit, { seed: SEED, numRuns: 500 });
});
