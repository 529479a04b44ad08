import { SYSTEM_URI } from "../../src/hypervisor/virsh.ts";
import type { ScriptTester } from "../../src/start-guard/daemon-script.ts";
import { createDaemonTest } from "../../src/start-guard/daemon-test.ts";
import type { HostContext } from "../../src/tools/host-context.ts";

/** For tests that run a script themselves, without a daemon. */
export const ALLOWED: ScriptTester = {
  test: async () => ({ outcome: "runs", failures: {} }),
  logReason: () => {},
};

export function testerOn(context: HostContext): ScriptTester {
  return { ...ALLOWED, test: createDaemonTest(context, SYSTEM_URI) };
}
