import { afterEach, expect, it, vi } from "vitest";
import { ImageFiles } from "../../src/storage/image-files.ts";
import { newerImages } from "../../src/storage/newer-images.ts";
import { definitionOf } from "../hypervisor/hypervisor-suite.ts";

const diskOf = (name: string, target: string) =>
  `<disk type='file' device='disk'><driver name='qemu' type='qcow2'/><source file='/vms/${name}'/><target dev='${target}' bus='virtio'/></disk>`;
const WRITTEN_AT_S = new Map([
  ["/vms", 5_000],
  ["/vms/system", 9_000],
  ["/vms/quiet", 1_000],
  ["/vms/db", 9_000],
  ["/vms/unknown", 2_000],
]);

afterEach(() => vi.restoreAllMocks());

it("leaves other VMs' images alone when a quiet disk has the directory listed", async () => {
  const files = ImageFiles.prototype;
  vi.spyOn(files, "filesIn").mockResolvedValue([...WRITTEN_AT_S.keys()].slice(1));
  const opened = vi.spyOn(files, "backingFileOf").mockResolvedValue(null);
  const statted = vi
    .spyOn(files, "statusOf")
    .mockImplementation((paths) =>
      Promise.resolve(
        new Map(paths.map((path) => [path, { writtenAtS: WRITTEN_AT_S.get(path) ?? 0, owner: 0 }])),
      ),
    );
  const xml = definitionOf("web", 1, diskOf("system", "vda") + diskOf("quiet", "vdb"));
  expect(await newerImages({ nowUs: () => 0 }, xml, [], () => Promise.resolve(new Set(["/vms/db"])))).toEqual(
    [],
  );
  expect(statted.mock.calls.flat(2)).not.toContain("/vms/db");
  expect(opened.mock.calls).toEqual([["/vms/unknown"]]);
});
