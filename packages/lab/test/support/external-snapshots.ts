/** Scripts that take, revert and delete external snapshots of the VM `layers`. Each fails unless its disk has the right data. */
import { domainXml } from "../../src/emulated/domain-xml.ts";

/** The guest only halts, so QEMU writes for it. `stored` waits until the cluster has libvirt's top image. */
const FUNCTIONS = `set -ex
top() { virsh -q domblklist layers "$@" | awk '{ print $2 }'; }
io() { virsh qemu-monitor-command layers --hmp "qemu-io -d virtio-disk0/virtio-backend \\"$1\\""; }
write() { io "write -P $1 0 64k"; io flush; }
has() { qemu-io -rU -f qcow2 -c "read -P $1 0 64k" "$(top)"; }
stored() {
  file=$(basename "$(top --inactive)")
  until quorate vm dumpxml layers | grep -o 'source file=[^ >]*' | head -n 1 | grep -F "/$file"; do sleep 1; done
}
is() { until quorate vm list | grep -E "^layers .* $1 +$1 " && test -f "$(top)"; do sleep 1; done; }
chained() { while top | grep -q ^/run && ! virsh dumpxml layers | grep -q 'backingStore type'; do sleep 1; done; }
with_memory() { virsh snapshot-create-as layers $1 --memspec "$(dirname "$(top)")/layers-memory.$1"; }
listed() { until virsh snapshot-dumpxml layers $1 | grep '<memory snapshot' | grep -v /run/; do sleep 1; done; }
`;

export function withLayers(script: string): string {
  return FUNCTIONS + script;
}

export function defineLayers(directory: string, firmware: string, { hasAppArmor = true } = {}): string {
  const disk = { type: "file", source: `<source file='${directory}/layers.qcow2'/>` } as const;
  const xml = domainXml({ name: "layers", disk, hasAppArmor, firmware }).replace("'raw'", "'qcow2'");
  return withLayers(`qemu-img create -f qcow2 ${directory}/layers.qcow2 64M
quorate vm define --stopped - <<'END'\n${xml}END\nis stopped`);
}

/** They build on each other. libvirt reverts to external snapshots from version 9.9 on. */
export const SNAPSHOT_STEPS = [
  {
    title: "takes one of the stopped VM",
    script: "virsh snapshot-create-as layers first --disk-only; stored; chained; virsh start layers; write 1",
  },
  {
    title: "deletes one of the stopped VM, which stays off and keeps its data",
    script: `virsh destroy layers; is stopped; virsh snapshot-delete layers first; stored; is stopped
top | grep qcow2; virsh start layers; has 1`,
  },
  {
    title: "reverts the running VM, also to another branch",
    script: `with_memory one; write 2; with_memory two; write 3; listed two
virsh snapshot-revert layers one; has 1; write 4; virsh snapshot-revert layers two; has 2; stored; is running`,
  },
  {
    title: "reverts the stopped VM, without and with its memory",
    script: `virsh snapshot-create-as layers disk --disk-only; write 5; virsh destroy layers; is stopped; old=$(top)
virsh snapshot-revert layers disk; stored; is stopped; has 2; test -z "$(find "$(dirname $old)" -path $old)"
virsh snapshot-revert layers two; has 2; virsh snapshot-delete layers disk; stored; is running`,
  },
  {
    title: "deletes one of the running VM",
    script: "write 6; virsh snapshot-delete layers two; has 6; stored; is running",
  },
] as const;

/** For the host that loses its power next, and for the one that takes over. */
export const BEFORE_FAILOVER = withLayers("virsh snapshot-revert layers one; write 7; stored");
export const AFTER_FAILOVER = withLayers(`until virsh domstate layers | grep running; do sleep 1; done; has 7
listed one; virsh snapshot-revert layers one; has 1; virsh snapshot-delete layers one; has 1; top | grep qcow2`);
