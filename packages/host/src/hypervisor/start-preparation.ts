import { QuorateError } from "@quorate/contracts";
import { coalesced } from "@quorate/contracts/jobs";
import type { HostContext } from "../tools/host-context.ts";
import { runTool } from "../tools/run-tool.ts";

/** Libvirt creates a subdirectory here for each VM's process. */
const PROCESSES_DIRECTORY = "/var/lib/libvirt/qemu";
/** A failover starts many VMs in a row, and they share a preparation. */
const VALID_US = 5_000_000;

/** Makes sure that this host can start a VM. */
export class StartPreparation {
  readonly #context: HostContext;
  #validUntilUs = 0;
  #wasStopping = false;

  constructor(context: HostContext) {
    this.#context = context;
  }

  /**
   * Throws HYPERVISOR_DOWN during a host shutdown. libvirt-guests then stops the guests one by one and waits until none of
   * them runs, so a VM restarted here would delay the shutdown and then die with the host.
   */
  readonly prepare = coalesced(async () => {
    if (!this.#wasStopping && this.#context.nowUs() < this.#validUntilUs) return;
    const [isStopping] = await Promise.all([this.isHostStopping(), this.makeDirectoryTraversable()]);
    if (isStopping) {
      const hint = "It is started on another host, or here when this one is back.";
      throw new QuorateError("HYPERVISOR_DOWN", "This host is being shut down.", hint);
    }
    this.#validUntilUs = this.#context.nowUs() + VALID_US;
  });

  /** This is asked whenever a guest has shut down, so that guest's restart never relies on an earlier preparation. */
  async isHostStopping(): Promise<boolean> {
    const command = ["systemctl", "is-system-running"];
    const state = await runTool(this.#context, command, { isLowPriority: true }).catch(() => null);
    this.#wasStopping = state?.output.trim() === "stopping";
    return this.#wasStopping;
  }

  async areGuestsStopping(): Promise<boolean> {
    const command = ["systemctl", "is-active", "libvirt-guests"];
    const state = await runTool(this.#context, command, { isLowPriority: true }).catch(() => null);
    return state?.output.trim() === "deactivating";
  }

  /**
   * Lets VM processes outside libvirt's user and group traverse the directory, but not list it, as upstream's mode 0751
   * does. Debian's package sets 0750, and resets it at every upgrade.
   */
  async makeDirectoryTraversable(): Promise<void> {
    // If this fails, the start reports the permission error.
    await runTool(this.#context, ["chmod", "o+x", PROCESSES_DIRECTORY], { isLowPriority: true });
  }
}
