import type { Host } from "../host/host.ts";
import type { Violate } from "../options.ts";

/** Checks what rolling reboots and shutdowns do to the hosts. A host that goes down needlessly violates LIVENESS. */
export class MaintenanceChecker {
  private readonly violate: Violate;
  private readonly downs: { run: string; host: Host; boot: number; vms: string[] }[] = [];

  constructor(violate: Violate) {
    this.violate = violate;
  }

  noteReboot(host: Host, run: string): void {
    const other = this.downs.find((each) => each.run === run && each.host.boot === each.boot);
    if (other !== undefined)
      this.violate("LIVENESS", `${run} takes node ${host.id} down before node ${other.host.id} is back`);
    this.noteDown(host, run);
  }

  noteDown(host: Host, run: string): void {
    if (this.downs.some((each) => each.run === run && each.host === host))
      this.violate("LIVENESS", `${run} takes node ${host.id} down a second time`);
    const vms = host.world.vmNames.filter((vm) => host.serves(vm));
    this.downs.push({ run, host, boot: host.boot, vms });
  }

  expectTakenDown(hosts: number): void {
    if (this.downs.length !== hosts)
      this.violate("LIVENESS", `${hosts} hosts should have been taken down by now, not ${this.downs.length}`);
    for (const { run, host, vms } of this.downs)
      if (vms.length > 0) this.violate("LIVENESS", `${run} took node ${host.id} down with ${vms.join(", ")}`);
  }
}
