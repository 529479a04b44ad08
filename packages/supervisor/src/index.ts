export { RETAINED_LOGS } from "./log-file.ts";
export { serviceDirectory, serviceEntry, SMALL_HEAPS } from "./programs.ts";
export { runNode } from "./supervisor.ts";
