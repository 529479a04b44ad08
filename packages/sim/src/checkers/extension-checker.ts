import type { GrantMessage } from "@quorate/contracts";
import type { Extendable, Extension, FailoverState, GateKind } from "@quorate/core-failover";
import type { GateOpening, VmHostState } from "@quorate/core-vm";
import type { Host } from "../host/host.ts";
import type { Checker } from "./checker.ts";

/** No opening under a lease is this long. */
const ENDLESS_FROM_US = 86_400_000_000;
const POLL_US = 10_000;

interface Cores {
  address(): Readonly<FailoverState> | null;
  vms(): Readonly<VmHostState> | null;
}

/**
 * Checks one host's extensions against its kernel and its grants (ADR 75). A wrong extension becomes a second holder only
 * under rare timing, so these checks look at the cause.
 */
export class ExtensionChecker {
  private readonly host: Host;
  private readonly world: { readonly checker: Checker };
  private readonly cores: Cores;
  /** The latest lease ends that this incarnation was granted, on the host's clock. */
  private grantedUntilUs = { address: 0, vms: 0 };
  private addressExtendedUntilUs = 0;
  private readonly extendedVms = new Set<string>();

  constructor(host: Host, world: { readonly checker: Checker }, cores: Cores) {
    this.host = host;
    this.world = world;
    this.cores = cores;
  }

  forget(): void {
    this.grantedUntilUs = { address: 0, vms: 0 };
    this.addressExtendedUntilUs = 0;
    this.extendedVms.clear();
  }

  noteGrant({ masterLeaseEndUs, nodeLeaseEndUs }: GrantMessage): void {
    const { address, vms } = this.grantedUntilUs;
    this.grantedUntilUs = {
      address: Math.max(address, masterLeaseEndUs),
      vms: Math.max(vms, nodeLeaseEndUs),
    };
  }

  /** Checks INV-7: the core takes an announced lease for the continuation of its own. */
  noteNodeLease(grant: Extension<unknown>["grant"]): void {
    const { host } = this;
    if (host.localUs() >= host.nodeGates.grantedUntilUs)
      this.violate("INV-7", "continues a node lease that has ended");
    host.nodeGates.onExtension(grant);
    this.world.checker.noteNodeGate(host);
  }

  noteExtended(kind: GateKind, untilUs: number): void {
    this.host.world.countFault(`extended-${kind}`);
    if (kind === "address") this.addressExtendedUntilUs = untilUs;
    const overUs = untilUs - this.grantedUntilUs[kind];
    if (overUs > 0)
      this.violate(kind === "vms" ? "INV-3" : "INV-1", `extends a gate ${overUs} us past its lease`);
  }

  noteVmsExtended(openings: readonly GateOpening[], before: { vm: string; remainingUs: number }[]): void {
    for (const { vm } of openings) {
      this.extendedVms.add(vm);
      if (before.some((gate) => gate.vm === vm && gate.remainingUs > ENDLESS_FROM_US))
        this.violate("LIVENESS", `gives an end to the gate of the unprotected ${vm}`);
    }
  }

  checkAddressCore(): void {
    const { host } = this;
    if (host.localUs() >= this.addressExtendedUntilUs || host.kernel.remainingUs === 0) return;
    if (this.cores.address()?.last?.report.gate === "shut")
      this.violate("INV-1", "reports an extended gate as closed");
  }

  checkVmCore(allowed: Extendable<GateOpening> | null): void {
    const { host } = this;
    const state = this.extendedVms.size === 0 ? null : this.cores.vms();
    if (state === null) return;
    for (const vm of this.extendedVms) {
      const isOpen = host.vmKernel?.isOpen(vm, "storage") === true;
      if (isOpen && host.localUs() >= (state.vms[vm]?.openUntilUs ?? 0))
        this.violate("INV-3", `takes the extended gate of ${vm} for closed`);
    }
    for (const { vm } of allowed?.openings ?? [])
      if (state.vms[vm]?.confirmed === null) this.violate("INV-7", `lets the unconfirmed ${vm} be extended`);
  }

  /** Checks that whatever the host serves now is served without a break for `forUs`. */
  expectNoBreak(forUs: number): void {
    const { host } = this;
    const { world, answers } = host;
    const vms = world.vmNames.filter((vm) => host.serves(vm));
    const endUs = world.nowUs + forUs;
    const poll = () => {
      const lost = answers && !host.answers ? "the address" : vms.find((vm) => !host.serves(vm));
      if (lost !== undefined) this.violate("LIVENESS", `stops serving ${lost} because its actuator stalls`);
      else if (world.nowUs < endUs) world.after(POLL_US, poll);
    };
    poll();
  }

  private violate(invariant: Parameters<Checker["violate"]>[0], what: string): void {
    this.world.checker.violate(invariant, `node ${this.host.id} ${what}`);
  }
}
