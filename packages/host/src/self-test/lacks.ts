/** Finds the kinds of storage that this host cannot use, before a VM depends on one. */
import { REPLICATED_DISKS, type SelfTest } from "@quorate/contracts";
import { createRealResources } from "../hypervisor/real-resources.ts";
import { SYSTEM_URI } from "../hypervisor/virsh.ts";
import { drbdLacks } from "../storage/replicated/survey.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runTool } from "../tools/run-tool.ts";

const DRIVERS = { iscsi: "iSCSI through QEMU", rbd: "Ceph" };
const DEFAULT_PLATFORM = { emulator: "", arch: "", virtType: "", machine: "" };
const NFS_IS_DENIED = '[ "$(getenforce)" = Enforcing ] && getsebool virt_use_nfs | grep -q off';

export async function findLacks(host: HostContext): Promise<SelfTest["lacks"]> {
  const drivers = Object.entries(DRIVERS).map(
    ([name, what]) => [what, { kind: "block driver", name, platform: DEFAULT_PLATFORM }] as const,
  );
  const verdicts = await createRealResources(host, { uri: SYSTEM_URI, timeoutMs: 10_000 }).check(
    new Map(drivers),
  );
  const lacks = [...verdicts].flatMap(([what, lack]) =>
    lack.has ? [] : { what, detail: `It lacks ${lack.what}. ${lack.remedy}` },
  );
  for (const detail of await drbdLacks(host)) lacks.push({ what: REPLICATED_DISKS, detail });
  if ((await runTool(host, ["sh", "-c", NFS_IS_DENIED])).exitCode === 0)
    lacks.push({ what: "NFS", detail: "SELinux denies it to VMs: setsebool -P virt_use_nfs on" });
  return lacks;
}
