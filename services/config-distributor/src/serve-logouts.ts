import { type Bus, LogoutFiles } from "@quorate/runtime";

/** Stores the logouts of other hosts' consoles. It runs here because this host's console may not be loaded. */
export function serveLogouts(bus: Bus, stateDir: string): void {
  const files = new LogoutFiles(stateDir, "config-distributor");
  bus.serve("config-distributor", "logouts", async ({ logouts }) => ({ logouts: await files.add(logouts) }));
}
