import { quotedForShell } from "@quorate/contracts";
import type { Answer } from "@quorate/runtime";

type Found = Extract<Answer<"failover-actuator", "machine-release">, { ok: true }>;

/** Says what a released VM still needs of Quorate, and what ends that. */
export function dependencyNotes(vm: string, { dependsOn, volumes }: Found): string[] {
  const name = quotedForShell(vm);
  const restart = `which outlasts Quorate. One restart ends that: virsh shutdown ${name}, and when it is off, virsh start ${name}`;
  const notes = {
    drbd: `It writes through Quorate's DRBD device, ${restart}`,
    "nfs-client": `It writes through Quorate's NFS client, ${restart}`,
    reservation:
      "It writes under its host's key in Quorate's reservation, which a fence of that host, or its reboot without Quorate, may remove. Removing the reservation ends that, without a restart: see san.md in the manual.",
    "storage-gate":
      "Quorate's packet filter lets no new unmanaged VM reach its network disks. Once off, it cannot start there until you adopt it, or remove Quorate and its filter. Do not revert it to a snapshot until then: that can leave it off.",
  };
  const activation = `After each boot of its host, start its libvirt pool, or run: lvchange --activate y ${volumes.map(quotedForShell).join(" ")}`;
  return [...dependsOn.map((each) => notes[each]), ...(volumes.length === 0 ? [] : [activation])];
}
