import type { StorageEndpoint } from "../storage/endpoints.ts";
import { STORAGE_PROBE_USER } from "../definition/vm-number.ts";
import type { HostContext } from "../tools/host-context.ts";
import { PerlHelper } from "../tools/perl-helper.ts";
import type { StorageProbe, StorageReachability } from "./storage-probe.ts";
import { STORAGE_PROBE_SOURCE } from "../scripts.embedded.ts";

/** Probes through a long-lived helper process that runs as the probe's own user. */
export function createRealStorageProbe(context: HostContext): StorageProbe {
  const helper = new PerlHelper(context, {
    source: STORAGE_PROBE_SOURCE,
    arguments: [String(STORAGE_PROBE_USER)],
  });
  return {
    async check({ address, port }: StorageEndpoint, timeoutMs: number): Promise<StorageReachability> {
      // On a timeout, `drop` closes the socket, so that the connection attempt does not go on.
      const answer = await helper.command("look", [address, String(port)], timeoutMs, "drop");
      if (answer === null) return { kind: "silent", message: `no answer within ${timeoutMs} ms` };
      if (answer.status === "answers") return { kind: "answers" };
      return { kind: answer.status === "refused" ? "refused" : "silent", message: answer.text };
    },
    close: () => helper.close(),
  };
}
