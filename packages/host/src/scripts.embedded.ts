/** The text of this package's shell and Perl programs; deploy/build/embed.ts puts it into the bundles. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const read = (path: string) => readFileSync(join(import.meta.dirname, path), "utf8");

export const LINK_HELPER_SOURCE = read("announcer/link-helper.pl");
export const STORAGE_PROBE_SOURCE = read("storage-probe/storage-probe.pl");
export const GATE_MONITOR_SOURCE = ["gates", "isolation", "monitor"]
  .map((part) => read(`gate-monitor/${part}.pl`))
  .join("");
export const START_SERVICE_SCRIPT = read("managed-service/start-service.sh");
export const KERNEL_FACTS_SCRIPT = read("offers/kernel-facts.sh");
export const START_GUARD_HOOK = read("start-guard/hook.sh");
export const START_GUARD_CHECK = read("start-guard/check.pl");
export const ENTER_HOLD_SCRIPT = read("disk-holds/enter.sh");
export const STOP_HOLD_SCRIPT = read("disk-holds/stop.sh");
export const QEMU_IMG_WRAPPER = read("disk-holds/qemu-img.sh");
