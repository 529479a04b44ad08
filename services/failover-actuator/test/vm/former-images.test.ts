import type { VmDisk } from "@quorate/host";
import { expect, it } from "vitest";
import { formerImageWarnings, withFormerImages } from "../../src/vm/inventory/former-images.ts";

function disks(
  sources: string[],
  { writing = "alone", port }: Partial<VmDisk> & { port?: number } = {},
): VmDisk[] {
  const kind = port === undefined ? ("local" as const) : ("network" as const);
  const endpoints = port === undefined ? [] : [{ address: "10.0.0.1", port }];
  const images = sources.map((source) => ({ kind, source, endpoints }));
  return [{ kind, source: sources[0] ?? "", endpoints, images, target: "vda", writing }];
}

it("remembers the source of a block copy through a year of backups, in a bounded list", () => {
  const current = disks(["/copy"]);
  let former = withFormerImages(undefined, disks(["/first"]), current);
  for (let day = 1; day <= 365; day += 1)
    former = withFormerImages(former, disks([`/day${day}`, "/copy"]), current);
  const stale = ["/first", "/day365", "/copy", "/new"].filter(
    (source) => formerImageWarnings(former, current, disks([source])).length > 0,
  );
  expect(stale).toEqual(["/first", "/day365"]);
  expect(former?.overlays).toHaveLength(16);
});

it("tells images of the same name on different servers apart", () => {
  const on = (port: number) => disks(["vm1"], { port });
  const former = withFormerImages(undefined, on(1), on(2));
  expect([1, 2, 3].map((port) => formerImageWarnings(former, on(2), on(port)).length)).toEqual([1, 0, 0]);
});

it("lets a former image be attached read-only, or be the backing image of a new one", () => {
  const current = disks(["/copy"]);
  const former = withFormerImages(undefined, disks(["/first"]), current);
  expect(formerImageWarnings(former, current, disks(["/first"], { writing: "none" }))).toEqual([]);
  expect(formerImageWarnings(former, current, disks(["/new", "/first"]))).toEqual([]);
});
