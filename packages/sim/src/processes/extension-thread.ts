import { type GrantMessage, KERNEL_TICK_US, type LeaseLoopDeps } from "@quorate/contracts";
import {
  type Extendable,
  type Extension,
  type ExtensionPort,
  GateExtender,
  type GateKind,
} from "@quorate/core-failover";
import type { GateOpening } from "@quorate/core-vm";
import type { ExtensionChecker } from "../checkers/extension-checker.ts";
import type { Host } from "../host/host.ts";
import { LoopProcess } from "./loop-process.ts";

/** The kernel's side of one kind of gate. */
interface Transactions<Opening> {
  permit(number: number, timeoutMs: number): boolean;
  extend(number: number, openings: readonly Opening[], timeoutMs: number): boolean;
}

/** Both ends of the connection between a core and the thread. */
class Link<Opening> implements ExtensionPort<Opening> {
  allowed: Extendable<Opening> | null = null;
  unread: Extension<Opening>[] = [];
  extendedUntilUs = 0;
  private readonly afterStep: () => void;

  constructor(afterStep: () => void) {
    this.afterStep = afterStep;
  }

  allow(extendable: Extendable<Opening> | null): void {
    this.allowed = extendable;
    this.afterStep();
  }

  take(): readonly Extension<Opening>[] {
    return this.unread.splice(0);
  }
}

/**
 * Runs the actuator's extension thread (ADR 75). It starts, stops and is killed with the actuator, and goes on while only
 * the main thread is stalled.
 */
export class ExtensionThread extends LoopProcess {
  address: Link<string> = new Link(() => {});
  vms: Link<GateOpening> = new Link(() => {});
  private readonly checker: ExtensionChecker;
  private extenders: { onGrant(grant: GrantMessage): void }[] = [];

  constructor(host: Host, checker: ExtensionChecker) {
    super("actuator", host);
    this.checker = checker;
  }

  grant(grant: GrantMessage): void {
    this.checker.noteGrant(grant);
    this.deliver(() => {
      for (const extender of this.extenders) extender.onGrant(grant);
    });
  }

  protected onStart(): void {
    const { checker } = this;
    const { kernel, vmKernel } = this.host;
    checker.forget();
    this.address = new Link(() => checker.checkAddressCore());
    this.vms = new Link(() => checker.checkVmCore(this.vms.allowed));
    this.extenders = [
      this.extenderOf("address", this.address, {
        permit: (number, timeoutMs) => kernel.permit({ number, timeoutMs }).kind === "done",
        extend: (number, _, timeoutMs) => kernel.extend(number, timeoutMs),
      }),
    ];
    if (vmKernel === null) return;
    this.extenders.push(
      this.extenderOf("vms", this.vms, {
        permit: (number, timeoutMs) => {
          vmKernel.permit(number, timeoutMs * 1000);
          return true;
        },
        extend: (number, openings, timeoutMs) => {
          const before = vmKernel.readGates();
          const isDone = vmKernel.extend(number, openings, timeoutMs * 1000);
          if (isDone) checker.noteVmsExtended(openings, before);
          return isDone;
        },
      }),
    );
  }

  private extenderOf<Opening>(kind: GateKind, link: Link<Opening>, kernel: Transactions<Opening>) {
    const { host, incarnation, checker } = this;
    return new GateExtender<Extendable<Opening>>(kind, {
      ...this.loopWorld(),
      wakeAfter: this.ownTimer(),
      allowed: () => link.allowed,
      announce: (extension) => {
        link.unread.push(extension);
        link.extendedUntilUs = Math.max(link.extendedUntilUs, extension.grant.leaseEndUs);
        if (kind === "vms" && !extension.isConfirmed) checker.noteNodeLease(extension.grant);
      },
      permit: (_, timeoutMs, answer) => {
        const number = host.random("extensions").between(1, 2 ** 30);
        const create = () => (kernel.permit(number, timeoutMs) ? number : null);
        this.sendCommand(incarnation, "extension-permit", create, answer);
      },
      extend: ({ openings }, permit, timeoutMs, answer) => {
        const commit = () => {
          const isDone = kernel.extend(permit, openings, timeoutMs);
          if (isDone) checker.noteExtended(kind, host.localUs() + timeoutMs * 1000 + KERNEL_TICK_US);
          return isDone;
        };
        this.sendCommand(incarnation, "extension-commit", commit, answer);
      },
    });
  }

  /** A simulated process has one timer, and each of the two extenders needs its own. */
  private ownTimer(): LeaseLoopDeps["wakeAfter"] {
    const { host } = this;
    let newest = 0;
    return (delayUs, wake) => {
      const id = (newest += 1);
      const woken = this.asInput(wake);
      host.world.after(host.clock.realDurationUs(Math.ceil(delayUs / 1000) * 1000), () => {
        if (id === newest) woken();
      });
    };
  }
}
