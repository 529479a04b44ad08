/** What 1.1.0 cannot handle. `quorate upgrade` refuses to go back to it while any of this is in use. */
import {
  doubtsRemedy,
  type FeatureInUse,
  hasPlainDisk,
  isAdoptedProcess,
  isAsciiName,
  keptNetworksOf,
  quotedForShell,
  SAFE_DEFAULTS,
  type VmsConfig,
} from "@quorate/contracts";
import type { ClusterReader, Inventory } from "@quorate/core-vm";

type Rules = Pick<VmsConfig, "rules"> | undefined;

export function featuresInUse(
  inventory: Pick<Inventory, "all" | "reports">,
  machines: Rules,
): FeatureInUse[] {
  return [
    ...shutdownGraceInUse(machines),
    ...doubtsInUse(inventory),
    ...namesInUse(inventory),
    ...sharedFilesInUse(inventory),
    ...diskMovesInUse(inventory),
    ...networksInUse(inventory, machines),
  ];
}

/** A master with 1.1.0 would give VMs to such a host without revoking its proof (ADR 115). */
export function storedProofsInUse({
  nodes,
  desired,
}: Pick<ClusterReader, "nodes" | "desired">): FeatureInUse[] {
  return nodes
    .filter((node) => desired?.proofs?.[node] !== undefined)
    .map((node) => ({
      feature: SAFE_DEFAULTS,
      message: `The cluster's records say that node ${node} is off or stopped.`,
      remedy: `Start Quorate on that host. If it is lost for good: quorate node remove ${node}`,
    }));
}

/** 1.1.0 ignores a VM's own `shutdown_grace`, and would force its guest off earlier. */
export function shutdownGraceInUse(machines: Rules): FeatureInUse[] {
  const vms = (machines?.rules ?? []).flatMap(({ vm, shutdownGraceMs }) =>
    shutdownGraceMs === undefined ? [] : vm,
  );
  if (vms.length === 0) return [];
  const commands = vms.map((vm) => `quorate vm policy ${quotedForShell(vm)} --shutdown-grace default`);
  return [
    {
      feature: SAFE_DEFAULTS,
      message: `These VMs have their own shutdown_grace: ${vms.join(", ")}.`,
      remedy: `Set the cluster's shutdown_grace long enough for all, and remove theirs: ${commands.join(" && ")}`,
    },
  ];
}

/** 1.1.0 drops the doubts from the record, and would start the VM from the stored image (ADR 109). */
function doubtsInUse(inventory: Pick<Inventory, "all">): FeatureInUse[] {
  return inventory
    .all()
    .filter(({ record }) => record.diskDoubts !== undefined && record.wanted !== "undefined")
    .map(({ record }) => ({
      feature: SAFE_DEFAULTS,
      message: `It is in doubt which image has the newest data of ${record.vm}.`,
      remedy: `${record.released === null ? "If it runs, let its block job end. Otherwise choose. " : ""}${doubtsRemedy(record)}`,
    }));
}

/** The record of a forgotten VM stays, and 1.1.0 would take its host's whole file of records for damaged. */
function namesInUse(inventory: Pick<Inventory, "all">): FeatureInUse[] {
  const names = inventory.all().flatMap(({ record: { vm } }) => (isAsciiName(vm) ? [] : vm));
  if (names.length === 0) return [];
  return [
    {
      feature: SAFE_DEFAULTS,
      message: `The cluster has records of VMs whose names are not ASCII: ${names.join(", ")}.`,
      remedy: "Stay on this version. The records remain even if those VMs are renamed or forgotten.",
    },
  ];
}

/** 1.1.0 would live-migrate such a process to another user, and libvirt would take the file from the source too early. */
function sharedFilesInUse(inventory: Pick<Inventory, "all">): FeatureInUse[] {
  return inventory
    .all()
    .map(({ record }) => record)
    .filter((record) => record.wanted === "running" && record.storage === "shared")
    .filter((record) => isAdoptedProcess(record) && hasPlainDisk(record))
    .map(({ vm }) => ({
      feature: SAFE_DEFAULTS,
      message: `${vm} was adopted in a shared_mount, and still runs as libvirt's user.`,
      remedy: `Restart it: quorate vm restart ${quotedForShell(vm)}`,
    }));
}

/** 1.1.0 would start such a VM from the images that it has left, and would delete no leftovers (ADR 117). */
function diskMovesInUse({ reports }: Pick<Inventory, "reports">): FeatureInUse[] {
  const vms = reports.flatMap(({ diskArrivals = [], records }) => [
    ...diskArrivals,
    ...records.flatMap(({ vm, released }) => (released?.disks === undefined ? [] : vm)),
  ]);
  return [...new Set(vms)].map((vm) => ({
    feature: SAFE_DEFAULTS,
    message: `A move of ${vm} with its disks has not ended yet.`,
    remedy: `Wait for its end, which needs both hosts. See: quorate vm show ${quotedForShell(vm)}`,
  }));
}

/** 1.1.0 would move such a VM, and its record would then count as one that may leave. */
function networksInUse(inventory: Pick<Inventory, "all">, machines: Rules): FeatureInUse[] {
  return inventory
    .all()
    .map(({ record }) => record)
    .filter((record) => record.wanted !== "undefined" && keptNetworksOf(record, machines?.rules).length > 0)
    .map(({ vm }) => ({
      feature: SAFE_DEFAULTS,
      message: `${vm} has to stay on its host's own network.`,
      remedy: `Allow it to leave: quorate vm policy ${quotedForShell(vm)} --leave-network yes`,
    }));
}
