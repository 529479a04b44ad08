/** Advice on preventing a recurrence, by kind of cause. Not every kind has an entry. */
const ADVICE: Readonly<Record<string, string>> = {
  "no-carrier":
    "Check the cable and the switch port. With a bond (and `miimon`), or a second ring on another switch, one bad cable does no harm.",
  "not-reached": "Check the switch port, the VLAN and the firewall of that interface.",
  "cut-off": "Check the switch. A second ring on another one (`ring1_addr`) keeps the hosts connected.",
  "one-way":
    "Let UDP 5405 and TCP 5407 pass between the hosts in both directions, then check cables and switch ports.",
  "processes-frozen":
    "Find out what stopped the processes: a debugger, a full disk, a blocked kernel (`dmesg`).",
  "kernel-paused":
    "A host that is itself a VM must not be paused or live-migrated. A hardware watchdog protects against other pauses.",
  "disk-refused": "Free space, or repair the disk: `findmnt -T /var/lib/quorate`, `dmesg`.",
  "disk-slow": "Find out what the disk of the state directory waited for: `dmesg`, `iostat -x`.",
  "memory-low": "Find what uses the memory (`ps aux --sort=-rss`), or move VMs to other hosts.",
  "service-slow": "If the service needs that long, raise `start_timeout` in `managed_service`.",
  "disk-full": "Free space where the state directory is. Logs and VM images belong on another file system.",
  VM_STORAGE_FULL:
    "Free space on that storage, or enlarge it. `quorate status` can warn beforehand only of disks that are files, so monitor other storage on its server.",
  "process-killed":
    "If nobody did it by hand, the kernel may have, for lack of memory: `journalctl -k | grep -i oom`.",
  "service-crashed":
    "This is a bug in Quorate. Please report it with the recording that `quorate status` names.",
  "service-failed":
    "The service's own log may say why it ended: `journalctl -u` for a unit, `/var/lib/quorate/log/managed-service.log` for a command.",
  "ruleset-flushed":
    "Load packet filter rules with `nft -f` and a file that deletes only its own tables; `systemctl restart nftables` flushes all.",
  "foreign-claim": "Find the computer with that MAC address and remove the cluster address from it.",
  ROUTE_FAILED:
    "Correct the route in `cluster_ip`, or remove the host's own route to that network: `ip route`.",
  "host-went-down":
    "The host's last log lines may say why: `journalctl -b -1 -e` there, and the event log of its BMC.",
  blackout:
    "Check what all hosts share: the power feed, the UPS and the cooling. The event logs of their BMCs have the exact times.",
  "clock-stepped": "Let chrony or ntpd adjust the clock gradually instead of setting it.",
};

/** `tokenMs` is the cluster's token, or null if the configuration cannot be read. */
export function adviceFor(kind: string | null | undefined, tokenMs: number | null): string | null {
  if (kind === "host-overloaded") {
    const values = tokenMs === null ? "" : ` from ${tokenMs} to ${2 * tokenMs}`;
    return `Free a CPU core on that host. If it is always this busy, raise \`token\`${values}: run \`quorate config show > new.conf\`, edit that file, and run \`quorate config apply new.conf\`.`;
  }
  return kind === null || kind === undefined ? null : (ADVICE[kind] ?? null);
}
