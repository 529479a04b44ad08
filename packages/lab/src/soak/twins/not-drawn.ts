/** The commands of `virsh help` that the twin test leaves out, by reason. */
export const NOT_DRAWN: Readonly<Record<string, string>> = {
  "needs a guest agent, which this guest lacks": `domfsfreeze domfsthaw domfsinfo domfstrim domhostname dompmsuspend
    dompmwakeup domtime get-user-sshkeys set-user-sshkeys set-user-password guestinfo guestvcpus qemu-agent-command`,
  "needs a terminal, or never ends": "console qemu-monitor-event",
  "needs a display, which this guest lacks": "domdisplay domdisplay-reload screenshot vncdisplay",
  "needs KVM, or hardware that a lab lacks": "domlaunchsecinfo domsetlaunchsecstate perf",
  "needs cgroup controllers, which hosts in namespaces may lack":
    "blkiotune memtune numatune schedinfo cpu-stats",
  "needs userfaultfd, a setting of the kernel that the hosts share with this computer": "migrate-postcopy",
  "needs a virtio-mem driver in the guest": "update-memory-device",
  "is not implemented for QEMU": "domxml-from-native lxc-enter-namespace qemu-attach send-process-signal",
  "passes a file that only one client on one host has open": "dom-fd-associate",
};
