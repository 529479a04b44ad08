/** This host's names for packages and for libvirt's daemon. */
import { existsSync, readFileSync } from "node:fs";
import { type Family, familyOf, installCommand } from "@quorate/contracts";

const OS_RELEASE = "/etc/os-release";
let family: Family | undefined;

export function hostFamily(): Family {
  family ??= familyOf(existsSync(OS_RELEASE) ? readFileSync(OS_RELEASE, "utf8") : "");
  return family;
}

export function installHint(...debianNames: string[]): string {
  return installCommand(hostFamily(), ...debianNames);
}

/** libvirt's clients also prefer the modular daemon if its socket exists. */
export function libvirtDaemon(): "virtqemud" | "libvirtd" {
  return existsSync("/run/libvirt/virtqemud-sock") ? "virtqemud" : "libvirtd";
}

/** How to lift a restriction of libvirt's daemon. */
export function denialHint(): string {
  const daemon = libvirtDaemon();
  const domain = daemon === "virtqemud" ? "virtqemud_t" : "virtd_t";
  return (
    `With SELinux, run \`semanage permissive -a ${domain}\`, which leaves the VMs confined. ` +
    `With AppArmor, allow in the profile of ${daemon} what \`journalctl -g DENIED\` shows.`
  );
}
