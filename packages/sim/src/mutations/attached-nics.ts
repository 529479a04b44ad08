import { edit, guards, seedsOf } from "./mutation.ts";

const HOST = "packages/host/src";
const NICS = `${HOST}/definition/running-nics.ts`;
const GROUPS = `${HOST}/vm-gate/tap-groups.ts`;
const FILTER = `${HOST}/vm-gate/nft-vm-filter.ts`;
const attempts = [seedsOf("attached-nic-cases", 3)];
const IN_THE_KERNEL = {
  attempts: [],
  settled:
    "It needs a real kernel. `host/test/vm-gate/vm-gate-real.privileged.test.ts` fails without the guard.",
};

/** Guards that gate a NIC which is attached to a running VM (ADR 92). */
export const ATTACHED_NIC_GUARDS = guards({
  "attached-nic-is-ungated-at-first": {
    rule: "An attached NIC counts as ungated until its tap is in the VM's device group.",
    edits: edit(`${HOST}/definition/hotplugged-devices.ts`, "!gatedTaps.includes(tapOf(nic))", "false"),
    attempts,
  },
  "attached-tap-is-found": {
    rule: "A bridged tap that libvirt has named is given to the gate.",
    edits: edit(NICS, 'tap !== "" && !isVmLink(tap)', "false"),
    attempts,
  },
  "attached-port-is-not-grouped": {
    rule: "An Open vSwitch port is not gated by a device group, because the bridge table never sees its frames.",
    edits: edit(NICS, ' && child(nic, "virtualport") === null', ""),
    attempts,
  },
  "grouped-tap-is-dropped": {
    rule: "A tap in a VM's device group passes frames only while that group is open.",
    edits: edit(GROUPS, "} drop`", "} accept`"),
    ...IN_THE_KERNEL,
  },
  "group-closes-with-the-gate": {
    rule: "Closing a VM's gate closes its device group.",
    edits: edit(FILTER, 'this.#openGroups(gatedVms, "1s")', "[]"),
    ...IN_THE_KERNEL,
  },
  "renewal-closes-other-groups": {
    rule: "A renewal closes the device group of a VM that it leaves out.",
    edits: edit(FILTER, "this.#hasGroups ? [...FLUSH_ALL", "false ? [...FLUSH_ALL"),
    ...IN_THE_KERNEL,
  },
  "groups-outlast-a-flush": {
    rule: "A new table gets the rules for device groups if any tap is in one.",
    edits: edit(FILTER, "await hasGroupedTaps(this.#context).catch(() => true)", "false"),
    ...IN_THE_KERNEL,
  },
  "grouped-tap-is-confirmed": {
    rule: "A tap is put into the group only if libvirt still lists it for the VM.",
    edits: edit(GROUPS, "confirmed.includes(link.ifname)", "true"),
    ...IN_THE_KERNEL,
  },
  "tap-is-grouped-by-index": {
    rule: "A tap is put into the group by its index, because another VM's tap may have its name by then.",
    edits: edit(GROUPS, `\`if\${ifindex}\``, "ifname"),
    ...IN_THE_KERNEL,
  },
});
