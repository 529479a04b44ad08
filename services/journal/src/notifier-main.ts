/** The entry point of dist/notifier.js, which the journal loads on a host that has a notify file. */
export { Notifier } from "@quorate/notify";
