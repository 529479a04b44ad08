import { isLoopback, parseAddress, parseSubnet, unusableReason } from "@quorate/contracts/addresses";
import { type CheckedValue, quoted, refused } from "./checked-value.ts";

export const GATEWAY_EXPECTATION = "the address of a router, as 192.0.2.1 or fe80::1";
export const DESTINATION_EXPECTATION = "a network, as 10.8.0.0/16 or fd00:8::/48, one address, or default";

const LINK_LOCAL = /^fe[89ab][0-9a-f]:/;

/** Unlike other addresses, a gateway may be link-local, because the interface is that of the cluster address. */
export function checkGateway(key: string, text: string): CheckedValue {
  const address = parseAddress(text);
  const remedy = `write ${GATEWAY_EXPECTATION}, without a mask or an interface`;
  if (address === undefined) return refused(`"${key}" cannot be ${quoted(text)}`, remedy);
  const reason = isLoopback(address) ? "is a loopback address" : unusableReason(address);
  if (reason === undefined || LINK_LOCAL.test(address.text)) return { ok: true, value: address.text };
  return refused(`"${key}": ${text} ${reason}`, remedy);
}

/** Returns `default` or a network with its prefix length. */
export function checkDestination(key: string, text: string): CheckedValue {
  if (text === "default") return { ok: true, value: text };
  const remedy = `write ${DESTINATION_EXPECTATION}`;
  const [written = ""] = text.split("/");
  const address = parseAddress(written);
  const network = parseSubnet(text === written ? `${text}/${address?.bits.length}` : text);
  if (address === undefined || network === undefined)
    return refused(`"${key}" cannot be ${quoted(text)}`, remedy);
  // Either the address or the length is mistyped, and a guess could reroute far more than was meant.
  if (!network.startsWith(`${address.text}/`))
    return refused(
      `"${key}" is ${text}, which is not the start of a network`,
      `write ${network} for the network, or ${address.text} for that address alone`,
    );
  const reason = isLoopback(address) ? "is a loopback address" : unusableReason(address);
  if (reason === undefined || network.endsWith("/0")) return { ok: true, value: network };
  return refused(`"${key}": ${address.text} ${reason}`, remedy);
}
