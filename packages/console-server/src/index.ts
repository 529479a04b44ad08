export type { ConsoleDeps, ListenerKind } from "./backend.ts";
export { ConsoleServer } from "./console-server.ts";
