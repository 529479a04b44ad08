import type { Command } from "commander";
import { commandAt } from "../usage-hint.ts";

/** A command line and its purpose. Each is shown in the help of the command that it begins with. */
const EXAMPLES: Readonly<Record<string, string>> = {
  "status --verbose": "Also show every host, the leases and the networks",
  "why web1": "Explain what last happened to the VM web1",
  top: "Watch the cluster during maintenance",
  console: "Find the address to open in a browser",
  "vm list --watch": "Follow the VMs while they start or move",
  "vm show web1": "See where web1 runs, and whether it can fail over",
  "vm dumpxml web1": "Print the definition, to edit it and define it again",
  "vm define web1.xml --dry-run": "See what the file would change",
  "vm discover --node h2": "List the unmanaged VMs of the host h2",
  "vm adopt --all --dry-run": "See which VMs of this host can be adopted",
  "vm adopt web1 --replicate": "Make web1, which runs on a local disk, highly available",
  "vm start db1 web1 --wait": "Start two VMs, and wait until they are ready",
  "vm stop web1 --timeout 5m": "Shut web1 down, and wait up to five minutes for that",
  "vm restart web1": "Put a changed definition into effect",
  "vm hold web1 -- qemu-img check /srv/vms/web1.qcow2": "Check the image of the stopped VM web1",
  "vm console web1": "Log in to web1 without its network",
  "vm uri web1": "Find the URI to give to virsh or virt-viewer",
  "vm forget web1": "Shut web1 down for good, and keep its disks",
  "vm release web1": "Let web1 run on as a plain libvirt domain",
  "vm rename web1 shop1": "Give the stopped VM web1 the name shop1",
  "vm unprotect web1": "Let web1 run on even if its host loses the quorum",
  "vm protect --all": "Give all unprotected VMs their failover back",
  "vm move web1 h2": "Move web1 to the host h2",
  "vm move db1 h2 --with-disks": "Move db1 and its local disks to h2",
  "vm cancel web1": "Give up a live migration that takes too long",
  "vm policy web1 --after db1": "Start web1 only when db1 is ready",
  "vm replicate web1 --to h2": "Keep a copy of the disks of web1 on the host h2",
  "vm unreplicate web1": "Keep the disks of web1 on its own host only",
  "vm grow web1 vda 40G": "Grow the disk vda to 40 GiB",
  "vm use-copy web1 h2": "Use the copy on h2, when the other one is lost for good",
  "vm verify web1": "Compare the two copies, and wait for the result",
  "vm repair web1 --keep h1": "Make the other copy equal to the one on h1",
  "node drain h2 --for 2h": "Empty the host h2, and keep it empty for two hours",
  "node undrain h2 --bring-back": "End the maintenance of h2, and move its VMs back",
  "node reboot --all --dry-run": "See the plan for rebooting all hosts",
  "shutdown --within 4m": "Have all hosts off in four minutes",
  "plan --if 'h2 down'": "See where the VMs of the host h2 would be started",
  "config set machines.ready_after=20s": "Count a VM without a probe as ready 20 s after its start",
};

export function addExamples(program: Command): void {
  for (const [line, purpose] of Object.entries(EXAMPLES))
    commandAt(program, line.split(" ")).addHelpText(
      "after",
      `\nExample:\n  # ${purpose}.\n  quorate ${line}`,
    );
}
