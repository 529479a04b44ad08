/** The self-test's VM. It has no disk: its network card's boot ROM sends DHCP requests, and starts again for ever. */
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { QuorateError } from "@quorate/contracts";
import { readXml, textAt } from "../definition/xml-elements.ts";
import { selfTestDomain } from "../hypervisor/test-domains.ts";
import { SYSTEM_URI, virsh } from "../hypervisor/virsh.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runToolOrThrow } from "../tools/run-tool.ts";
import type { Helpers } from "./helpers.ts";
import { type ScratchNetwork, UPLINK } from "./scratch-network.ts";
import { TEST_VM_SCRIPT } from "./scripts.embedded.ts";

const VIRSH = { uri: SYSTEM_URI, timeoutMs: 30_000 };
/** Its priority puts it before the gate. */
const COUNTER =
  "table bridge requests { chain sent { type filter hook prerouting priority -400; udp dport 67 counter; }; }";

export interface Platform {
  readonly hasKvm: boolean;
  readonly hasVhost: boolean;
}

/** Throws QuorateError if libvirt does not answer, or has no QEMU. */
export async function findPlatform(host: HostContext): Promise<Platform> {
  const hasKvm = textAt(readXml(await virsh(host, VIRSH, ["domcapabilities"])), "domain") === "kvm";
  return { hasKvm, hasVhost: hasKvm && existsSync("/dev/vhost-net") };
}

export function noGuest(
  cause: string,
  remedy = "If this host is to run VMs, repair that, and then: quorate self-test",
): QuorateError {
  return new QuorateError("HYPERVISOR_DOWN", cause, remedy);
}

/** Starts the VM with its tap on a bridge of the scratch network. Returns a counter of the requests that the guest has sent. */
export async function startTestVm(
  host: HostContext,
  helpers: Helpers,
  network: ScratchNetwork,
  { tap, ...platform }: Platform & { tap: string },
): Promise<() => Promise<number>> {
  const uuid = randomUUID();
  const id = uuid.slice(0, 6);
  const [name, firstTap] = [selfTestDomain(id), `quorate-${id}`];
  const script = await helpers
    .start(["sh", "-c", TEST_VM_SCRIPT, "test-vm", name, uuid, domainXml(name, uuid, firstTap, platform)])
    .catch(() => {
      throw noGuest("libvirt did not start the test VM in time.");
    });
  try {
    // libvirt makes the tap in the host's namespace, so the guest stays paused until the tap has left that.
    await runToolOrThrow(host, ["ip", "link", "set", firstTap, "netns", String(network.pid)]);
  } catch (error) {
    const cause = script.errors().replaceAll("error: ", "").replaceAll("\n", ": ");
    throw cause === "" ? error : noGuest(`libvirt cannot start the test VM: ${cause}`);
  }
  await network.ip(
    "link add guests up type bridge",
    `link set ${UPLINK} master guests`,
    `link set ${firstTap} name ${tap}`,
    `link set ${tap} master guests up`,
  );
  await runToolOrThrow(network.context, ["nft", COUNTER]);
  await virsh(host, VIRSH, ["resume", name]);
  return async () =>
    Number(
      /packets (\d+)/.exec(await runToolOrThrow(network.context, ["nft", "list table bridge requests"]))?.[1],
    );
}

function domainXml(name: string, uuid: string, tap: string, { hasKvm, hasVhost }: Platform): string {
  return `<domain type='${hasKvm ? "kvm" : "qemu"}'>
  <name>${name}</name>
  <uuid>${uuid}</uuid>
  <memory unit='MiB'>64</memory>
  <os><type machine='q35'>hvm</type><boot dev='network'/><bios rebootTimeout='0'/></os>
  <devices>
    <controller type='usb' model='none'/>
    <interface type='ethernet'>
      <target dev='${tap}'/><model type='virtio'/><driver name='${hasVhost ? "vhost" : "qemu"}'/>
    </interface>
    <memballoon model='none'/>
  </devices>
</domain>`;
}
