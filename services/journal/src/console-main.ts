/** The entry point of dist/console-server.js, which the journal loads when the console is first opened. */
export { ConsoleServer } from "@quorate/console-server";
