/**
 * All that a managed VM may do differently from one under plain libvirt. `action` and `result` are the rows of the table
 * in docs/reference/libvirt-tools.md. An entry is a decision about the product, so a fault never belongs here.
 * A `script` does to the other twins what Quorate does to the managed one.
 */
export const ALLOWED = {
  refused: {
    action: "`migrate`",
    result: "Refused. Use `quorate vm move`.",
    commands: ["migrate"],
  },
  undone: {
    action: "`undefine`, `domrename`, `autostart`",
    result:
      "Undone and notified. An `undefine` also discards the changes of the last second or two. Use `quorate vm forget`, [`release`](../manual/uninstall.md#hand-a-vm-back-to-libvirt) or `rename`.",
    commands: ["undefine", "domrename", "autostart"],
  },
  added: {
    action: "`dumpxml`",
    result:
      "Also has the VM's own user in `<seclabel>`, the names of its taps, backing images that libvirt leaves to the images' headers, `error_policy='stop'` for fenced disks, and `startupPolicy='optional'` for media. It also has the [defaults for attached disks](../manual/vm-devices.md#attach-a-disk) in `<qemu:commandline>`, for which libvirt calls it `tainted`.",
    facts: [
      /^\w+\/seclabel/,
      /^\w+\/(qemu:commandline|@xmlns:qemu)/,
      /\/interface[^/]*\/target\/@dev$/,
      /\/driver\/@r?error_policy$/,
      /\/source\/@startupPolicy$/,
    ],
    /** These may differ only where the plain twin has none. */
    further: /^config\/.*\/backingStore\//,
  },
  ejected: {
    action: "inserting a medium that only this host has",
    result: "The VM can still be moved, and its drive is then empty.",
    script: "virsh domblklist $vm | grep /var/lib/libvirt/images/; virsh change-media $vm hdc --eject --live",
  },
  unreachable: {
    action: "a snapshot or revert without a running guest, in an overlay above a network disk",
    result:
      "Fails and leaves the VM off, because only the VM may connect to that disk. `virsh start` boots it with its data unchanged.",
    error: /qemu-img (?:create|snapshot) .*Could not open backing file: Failed to connect/,
  },
  kept: {
    action: "a revert to an internal snapshot whose image was deleted",
    result: "Fails too, but the VM keeps its definition and can still be started.",
    error: /Failed to revert snapshot \S+\s+error: Cannot access storage file .* No such file/,
  },
  rebooted: {
    action: "a reboot with `<on_reboot>destroy</on_reboot>`",
    result:
      "The guest reboots, so that [a kernel panic does not leave it off](../manual/vm-failures.md#let-a-guest-stay-off).",
  },
  crashed: {
    action: "`checkpoint-list` after a crash or a revert",
    result:
      "Lacks the checkpoints whose bitmaps are gone. Plain libvirt keeps them, although [they are useless](../manual/backup.md#incremental-backups).",
    script:
      "for name in $(virsh checkpoint-list $vm --name); do virsh checkpoint-delete $vm $name --metadata; done",
    ifBroken: (name: string) =>
      `virsh checkpoint-dumpxml $vm ${name} --size --no-domain | grep " size=" || virsh checkpoint-delete $vm ${name} --metadata`,
  },
};
