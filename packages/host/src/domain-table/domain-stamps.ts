/**
 * libvirt has no event for `--config` changes, autostart, snapshots or checkpoints. These stamps change with the files in
 * which it keeps them. Their content is private to libvirt, so only their metadata is used.
 */
import { readdir } from "node:fs/promises";
import { fileStampOf } from "../hypervisor/status-files.ts";

const DEFINITIONS = "/etc/libvirt/qemu";
const SAVED_STATES = "/var/lib/libvirt/qemu/save";
const CATALOGS = ["/var/lib/libvirt/qemu/snapshot", "/var/lib/libvirt/qemu/checkpoint"];
/** How often the stamps change where libvirt's files cannot be seen. */
const POLL_MS = 10_000;

export interface DomainStamps {
  /** Changes with the stamps of any domain. */
  readonly all: string;
  /** Null if the file cannot be seen. */
  ofDefinition(name: string): Promise<string | null>;
  /** It is empty if the domain certainly has no snapshot or checkpoint. */
  ofCatalog(name: string): string;
}

/** A caller that reads the stamps before it asks libvirt misses no change. */
export async function readDomainStamps(): Promise<DomainStamps> {
  const stampsOf = (...paths: string[]) => Promise.all(paths.map(fileStampOf));
  const directories = await stampsOf(DEFINITIONS, `${DEFINITIONS}/autostart`, SAVED_STATES);
  const period = directories[0] === null ? String(Math.floor(performance.now() / POLL_MS)) : "";
  const catalogs = new Map<string, string>();
  for (const directory of CATALOGS)
    for (const name of await readdir(directory).catch(() => []))
      catalogs.set(name, `${catalogs.get(name) ?? ""} ${await fileStampOf(`${directory}/${name}`)}`);
  return {
    all: [period, ...directories, ...catalogs].join(),
    ofDefinition: (name) => fileStampOf(`${DEFINITIONS}/${name}.xml`),
    ofCatalog: (name) => period + (catalogs.get(name) ?? ""),
  };
}

/** Whether `virsh start` would restore the domain's memory. It does not wait for libvirt. */
export async function hasSavedState(name: string): Promise<boolean> {
  return (await fileStampOf(`${SAVED_STATES}/${name}.save`)) !== null;
}
