/** The entry point of dist/console.js, which the journal loads when the console is first opened. */
export { Console } from "@quorate/console-server";
