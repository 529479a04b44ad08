/** Runs the storage drivers' scenarios, which are in packages/host/test, on one host with Debian's kernel. */
import { join } from "node:path";
import { quotedForShell } from "@quorate/contracts";
import { command } from "../../src/command.ts";
import type { EmulatedHost } from "../../src/emulated/emulated-host.ts";
import { ROOT } from "../stand-in-plan.ts";

const PACKAGE = "packages/host";
export const IN_GUEST = `/root/quorate/${PACKAGE}`;

/** These scripts create each kind's server, and the hosts that use it, as namespaces and initiators of one kernel. */
const SET_UP = { nfs: `${IN_GUEST}/test/nfs/world.sh create`, san: `bash ${IN_GUEST}/test/san/array.sh` };

/** A hung mount makes all later scenarios fail too, and only the kernel knows what it waits for. */
const SHOW_BLOCKED = "echo w > /proc/sysrq-trigger; dmesg | tail -n 150";

export async function setUpScenarios(host: EmulatedHost, kind: keyof typeof SET_UP): Promise<void> {
  const bundle = [join(ROOT, "deploy/build/bundle.ts"), `test/${kind}/${kind}-guest.ts`, `${kind}-guest.mjs`];
  await command(["env", "-C", join(ROOT, PACKAGE), process.execPath, ...bundle]);
  // Node starts much faster from the host's own disk.
  await host.run(`cp -Lu /usr/local/bin/node /root/node; ${SET_UP[kind]}`);
}

/** The scenario makes its own assertions. If one fails, the output says which. */
export async function runNfsScenario(host: EmulatedHost, name: string, version: string) {
  const { code, stdout, stderr } = await host.try(
    `/root/node ${IN_GUEST}/dist/nfs-guest.mjs ${name}:${version} || { ${SHOW_BLOCKED}; exit 1; }`,
  );
  return { code, output: stdout + stderr };
}

/** Returns what the scenario has seen. */
export async function runSanScenario(
  host: EmulatedHost,
  name: string,
  argument = "",
): Promise<Record<string, unknown>> {
  const printed = await host.run(
    `/root/node ${IN_GUEST}/dist/san-guest.mjs ${name} ${quotedForShell(argument)}`,
  );
  return JSON.parse(printed) as Record<string, unknown>;
}
