export type { ListenerKind } from "./actions.ts";
export { Console, type ConsoleDeps } from "./console.ts";
