export { RETAINED_LOGS } from "./log-file.ts";
export { nodeSettings, serviceDirectory, serviceEntry } from "./programs.ts";
export { runNode } from "./supervisor.ts";
