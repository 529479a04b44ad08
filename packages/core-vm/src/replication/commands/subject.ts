import { type NodeId, quotedForShell, type VmId } from "@quorate/contracts";

/** The VM that a command is about. */
export interface CommandSubject {
  readonly vm: VmId;
  /** The host that runs the VM, or last did. */
  readonly node: NodeId;
  readonly isRunning: boolean;
}

export function seeVm(vm: VmId): string {
  return `See: quorate vm show ${quotedForShell(vm)}`;
}
