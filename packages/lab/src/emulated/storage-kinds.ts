/** Sets up each kind of storage on the test bed, by typing the steps of its page in the manual. */
import { QuorateError } from "@quorate/contracts";
import { readManual } from "../debian/manual.ts";
import { WRITER_DISK_BYTES } from "./block-writer.ts";
import type { EmulatedHost } from "./emulated-host.ts";
import { PORTALS, type StorageBed } from "./storage-bed.ts";

export type BedStorage = {
  readonly name: string;
  /** Prepares the server, and then the hosts, which already run Quorate. The disk is empty afterwards. */
  setUp(bed: StorageBed): Promise<void>;
  /** The disk's type and source in a domain's XML. */
  readonly disk: { type: "network" | "file" | "block"; source: string };
  /** Where the server has the disk's first byte, or the VM's host if the disk is replicated. `path` is a shell word. */
  readonly image: { path: string; offset: number };
  /** The disk starts as a local one, and is replicated once the VM runs. */
  readonly isReplicated?: true;
  /** The guest is installed into this file, and writes to a qcow2 image on top of it, which the test creates. */
  readonly backingFile?: string;
  /** The size of a replicated disk, if it needs no room for a long series. */
  readonly diskBytes?: number;
  /** A script that restarts the storage's service on the server. */
  readonly restartServer?: string;
  /** A script that lets a fenced host write again, for the control experiment. */
  readonly removeFence: string;
};

const REMOVE_GATES = `echo end | perl -MIO::Socket::UNIX -e '$monitor = IO::Socket::UNIX->new(shift) or exit; print $monitor <STDIN>; <$monitor>' /run/quorate/gate-monitor/socket
nft delete table inet quorate_machines; nft delete table bridge quorate_machines`;

const NBD_IMAGE = "/srv/images/web1.raw";

export const NBD: BedStorage = {
  name: "nbd",
  async setUp(bed) {
    await bed.server.run(`mkdir /srv/images; truncate -s ${WRITER_DISK_BYTES} ${NBD_IMAGE}`);
    await follow(bed, "nbd-server");
  },
  disk: {
    type: "network",
    source: `<source protocol='nbd' name='web1'><host name='${PORTALS[0]}' port='10809'/></source>`,
  },
  image: { path: NBD_IMAGE, offset: 0 },
  restartServer: "systemctl restart nbd-web1",
  removeFence: REMOVE_GATES,
};

/** `adapt` changes the manual's steps, which are for /srv/vms and the default version, 4.2. */
function nfs(name: string, adapt: (text: string) => string): BedStorage {
  const path = adapt("/srv/vms/writer.raw");
  return {
    name,
    async setUp(bed) {
      await follow(bed, "nfs-server", adapt);
      await bed.server.run(`truncate -s ${WRITER_DISK_BYTES} ${path}`);
      await follow(bed, "nfs-hosts", adapt);
    },
    disk: { type: "file", source: `<source file='${path}'/>` },
    image: { path, offset: 0 },
    restartServer: "systemctl restart nfs-server",
    // On NFS 4 the new instance has taken the old one's locks, which alone makes its writes fail.
    removeFence: `echo 1 > /sys/module/nfs/parameters/recover_lost_locks; ${REMOVE_GATES}`,
  };
}

/** The host registers each of its paths again. Its VM has paused at the first refused write. */
const REGISTER_AGAIN = `for path in /dev/sd?; do sg_turs -n 3 $path || true; sg_persist --out --register-ignore --param-sark=1 $path; done
for domain in $(virsh list --name --state-paused); do virsh resume $domain; done`;

export const SAN: BedStorage = {
  name: "san",
  async setUp(bed) {
    for (const procedure of ["san-server", "san-hosts", "san-volumes", "san-test"])
      await follow(bed, procedure);
  },
  disk: { type: "block", source: "<source dev='/dev/vms/web1'/>" },
  // LVM puts its first volume after 1 MiB of metadata.
  image: { path: "/dev/vdb", offset: 1024 * 1024 },
  // This ends every session. Removing the whole target crashes Linux 6.1 while a LUN is reserved.
  restartServer:
    "for step in disable enable; do targetcli /iscsi/iqn.2026-01.com.example:vms/tpg1 $step; done",
  removeFence: REGISTER_AGAIN,
};

export const NFS = nfs("nfs", (text) => text);
const NFS3 = nfs("nfs3", (text) => text.replaceAll("/vms", "/version3").replace("defaults,", "vers=3,"));

const LOCAL_IMAGE = "/var/lib/libvirt/images/on-replicated";

export const REPLICATED: BedStorage = {
  name: "replicated",
  setUp: () => Promise.resolve(),
  disk: { type: "file", source: `<source file='${LOCAL_IMAGE}.raw'/>` },
  // The name of the second copy begins like the first one's. A copy that was given up is older.
  image: {
    path: `"$(ls -t ${LOCAL_IMAGE}*.raw 2>/dev/null | grep -m 1 . || echo ${LOCAL_IMAGE}.raw)"`,
    offset: 0,
  },
  isReplicated: true,
  removeFence: 'for device in /dev/quorate/*; do drbdsetup resume-io "$(readlink $device)"; done',
};

/** What virt-install makes of a cloud image. */
export const CLOUD_IMAGE: BedStorage = {
  ...REPLICATED,
  name: "cloud",
  disk: { type: "file", source: "<source file='/var/lib/libvirt/images/on-cloud.qcow2'/>" },
  image: { path: '"$(ls /var/lib/libvirt/images/on-cloud*.qcow2)"', offset: 0 },
  backingFile: "/var/lib/libvirt/images/cloud.raw",
  diskBytes: 16 * 1024 ** 2,
};

export const BED_STORAGES: readonly BedStorage[] = [NBD, NFS, NFS3, SAN, REPLICATED];

/**
 * Runs a procedure of the manual, and returns its output. Its steps for node 8, a computer outside the cluster, run on the
 * storage server.
 */
export async function follow(
  bed: StorageBed,
  procedure: string,
  adapt = (text: string) => text,
): Promise<string> {
  const steps = readManual(bed.root).filter((step) => step.procedure === procedure);
  if (steps.length === 0) {
    throw new QuorateError("USAGE", `the manual has no steps "${procedure}"`, "See docs/manual.");
  }
  const [first, second] = bed.hosts;
  const groups = { "first host": [first], "every other host": [second], "every host": [first, second] };
  const outputs = [];
  for (const { where, file, text } of steps) {
    const type = (host: EmulatedHost) =>
      file === null ? host.run(adapt(text)) : host.run(`cat > ${file}`, { input: adapt(text) });
    outputs.push(
      ...(await Promise.all((typeof where === "object" ? [bed.server] : groups[where]).map(type))),
    );
  }
  return outputs.join("");
}
