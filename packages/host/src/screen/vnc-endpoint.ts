import { isIPv4 } from "node:net";
import { QuorateError, quotedForShell } from "@quorate/contracts";
import { attribute, descendant, devicesOf, parseLibvirtXml } from "../definition/xml-elements.ts";

export type VncEndpoint = { readonly path: string } | { readonly host: string; readonly port: number };

/** By listen address. A server on all addresses is on loopback too. */
const LOOPBACKS = new Map([
  ["0.0.0.0", "127.0.0.1"],
  ["localhost", "localhost"],
  ["::", "::1"],
  ["::1", "::1"],
]);

/**
 * Finds the VNC server in a running domain's XML. It is a Unix socket or a loopback port, so that no definition can
 * direct a console to another computer. Throws QuorateError DEFINITION_BROKEN.
 */
export function vncEndpoint(liveXml: string, vm: string): VncEndpoint {
  const displays = devicesOf(parseLibvirtXml(liveXml), "graphics");
  const vnc = displays.find((each) => attribute(each, "type") === "vnc");
  if (vnc === undefined) {
    const hasSpice = displays.some((each) => attribute(each, "type") === "spice");
    throw noScreen(vm, `${vm} has no VNC display${hasSpice ? ", and the console cannot show SPICE" : ""}.`);
  }
  const listen = descendant(vnc, "listen");
  const path = attribute(listen, "socket") || attribute(vnc, "socket");
  if (path.startsWith("/")) return { path };
  const address = attribute(listen, "address") || attribute(vnc, "listen");
  const port = Number(attribute(vnc, "port"));
  if (address === "" || !Number.isInteger(port) || port < 1 || port > 65_535)
    throw noScreen(vm, `The VNC display of ${vm} listens on no port and no socket.`);
  const host = isIPv4(address) && address.startsWith("127.") ? address : LOOPBACKS.get(address);
  if (host === undefined)
    throw noScreen(vm, `The VNC display of ${vm} listens on ${address}, and not on loopback.`);
  return { host, port };
}

function noScreen(vm: string, message: string): QuorateError {
  const name = quotedForShell(vm);
  return new QuorateError(
    "DEFINITION_BROKEN",
    message,
    `Give its definition the device \`<graphics type='vnc' autoport='yes' listen='127.0.0.1'/>\`, then run \`quorate vm restart ${name}\`. For its serial console, run \`quorate vm console ${name}\`.`,
  );
}
