/** Renders docs/evidence/figures-machines.md: the benchmark table and its explanation. */
export function vmDocument(table: string): string {
  return `# Figures of virtual machines

These figures come from \`npm run bench:vms -- --document\`. It runs three hosts on one computer, with libvirt and QEMU but without KVM.
Each guest writes a counter to a disk on a storage host, and returns it over HTTP.

| value | meaning |
|---|---|
| \`vm_start_ordered_ms\` | The time from the host's failure until the master logs its decision to start the VM. |
| \`vm_running_ms\` | The time from the failure until libvirt reports the VM as running on the new host. |
| \`vm_answer_ms\` | The time from the failure until a client gets its first response. This includes the guest's boot, which takes several seconds without KVM. |
| \`recovery_ms\`, \`bare_ms\` | See [the recovery of many VMs](figures.md#recovery-of-many-vms). |
| \`double_starts\` | How often an outside observer saw a VM run twice: two instances responded at once or wrote in turns, or two hosts wrote to one disk at once. |
| \`lost_writes\` | The number of counter values that a guest returned but that are missing on its disk. |

\`n\` is the number of samples, and \`aside\` the number that were [set aside](figures.md) because the computer stalled.

After a host is fenced, Quorate waits for \`storage_settle\` (500 ms by default), because the host's last writes may still be on their way to
the storage. These runs set \`relocate_after\` to 0. With its default, a VM is started 10 s after its host's last heartbeat.

\`\`\`text
${table.trimEnd()}
\`\`\`
`;
}
