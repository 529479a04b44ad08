import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ClusterConfig } from "@quorate/contracts";
import { hostConfig } from "@quorate/corosync-conf";

/** Returns a reader of the running configuration. It parses only a changed file, because idle hosts poll it. It may throw. */
export function runningConfigReader(stateDir: string): () => ClusterConfig {
  const file = join(stateDir, "config", "running.conf");
  let known: { text: string; config: ClusterConfig } | undefined;
  return () => {
    const text = readFileSync(file, "utf8");
    if (text !== known?.text) known = { text, config: hostConfig(text, file) };
    return known.config;
  };
}
