/** Mounts a VM's exports in its network namespace, under its own client name. */
import { QuorateError } from "@quorate/contracts";
import type { StorageVm } from "../storage-kind.ts";
import { type ClientChoice, clientHostName } from "./client-names.ts";
import { mountOptions, mountsDirectoryOf, type NfsExport, privatePath, storageName } from "./exports.ts";
import { firewallRemedy } from "./forwarding.ts";
import type { HostShell } from "./host-shell.ts";
import { BRIDGE } from "./network.ts";

/** An NFSv4 mount waits until the server has finished the requests of the instance that it replaces. */
const MOUNT_TIMEOUT_MS = 30_000;

export async function mountExports(
  shell: HostShell,
  vm: StorageVm,
  exports: readonly NfsExport[],
  { client, evicted }: ClientChoice,
): Promise<void> {
  const withLocks = exports.filter(({ version }) => version !== "3");
  // A client covers all exports of one server and version. The other name goes first, because a namespace has only one
  // client for each, and the first mount gives it its name.
  const oneOfEach = new Map(withLocks.map((each) => [`${each.address} ${each.port} ${each.version}`, each]));
  if (evicted !== null)
    for (const each of oneOfEach.values())
      await mount(shell, vm, each, "evict", clientHostName(vm.number, evicted));
  for (const each of exports) await mount(shell, vm, each, "keep", clientHostName(vm.number, client));
}

async function mount(
  shell: HostShell,
  { vm, number }: StorageVm,
  from: NfsExport,
  mode: "evict" | "keep",
  hostName: string,
): Promise<void> {
  const what = [`${from.address}:${from.directory}`, privatePath(number, from.path), mountOptions(from)];
  const problem = await shell
    .attempt("mount", [mountsDirectoryOf(number), mode, hostName, ...what], MOUNT_TIMEOUT_MS)
    .then(
      ({ exitCode, errorOutput }) => (exitCode === 0 ? null : (errorOutput.split("\n")[0] ?? "")),
      (error: unknown) => {
        if (!(error instanceof QuorateError) || error.code !== "TOOL_FAILED") throw error;
        return `no answer within ${MOUNT_TIMEOUT_MS / 1000} s`;
      },
    );
  if (problem === null) return;
  const firewall = await firewallRemedy(shell.context);
  throw new QuorateError(
    "TOOL_FAILED",
    `${storageName(from)} could not be mounted for ${vm}: ${problem.replace(/\.$/, "")}.`,
    firewall === null
      ? `Check that the server is reachable and exports it to this host, and that this host's firewall forwards from and to ${BRIDGE}.`
      : `On this host ${firewall}`,
  );
}
