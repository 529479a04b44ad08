import { type Probe, probeText } from "@quorate/contracts";
import { parseAddress } from "@quorate/contracts/addresses";
import { type CheckedValue, quoted, refused, type ValueProblem } from "./checked-value.ts";
import { looksLikeName } from "./host-name.ts";

export const PROBE_EXPECTATION = "tcp://HOST:PORT, an http:// or https:// URL, or agent";

/** With the key and its indentation, this fits the longest line that corosync reads. */
const LENGTH_MAX = 400;
const PARTS = /^(tcp|https?):\/\/([^/?]*)(.*)$/i;
const HOST_AND_PORT = /^(?:\[([^\]]*)\]|([^:[\]]*))(?::([^:]*))?$/;

export function checkProbe(key: string, text: string): CheckedValue {
  const probe = parseProbe(key, text);
  return "kind" in probe ? { ok: true, value: probeText(probe) } : refused(probe.what, probe.remedy);
}

/** The host is checked here, because `URL` would read a mistyped address such as 10.0.5 as 10.0.0.5. */
export function parseProbe(key: string, text: string): Probe | ValueProblem {
  if (text === "agent") return { kind: "agent" };
  // A password may contain / or #, so any @ is refused. The message must not repeat the value.
  if (text.includes("@")) {
    const what = `"${key}" has an @, as for a user name or password, but the configuration is shared and shown`;
    return { what, remedy: "probe a page that needs no login; in a path or query, write @ as %40" };
  }
  const problem = (remedy: string) => ({ what: `"${key}" cannot be ${quoted(text)}`, remedy });
  const [, written, authority = "", path = ""] = PARTS.exec(text) ?? [];
  if (written === undefined) return problem(`write ${PROBE_EXPECTATION}`);
  if (text.length > LENGTH_MAX) return problem(`write at most ${LENGTH_MAX} characters`);
  if (text.includes("#")) return problem("delete the # and what follows, which no server gets to see");
  if (/[\s\p{C}{}\\"<>“”]/u.test(text))
    return problem("percent-encode blanks, braces, quotes and backslashes, as %20 for a blank");
  const scheme = written.toLowerCase();
  const [matched, bracketed, plain = "", port] = HOST_AND_PORT.exec(authority) ?? [];
  if (matched === undefined)
    return problem(`write an IPv6 address in brackets, as ${scheme}://[fd00::5]:8080`);
  const host = hostOf(bracketed, plain);
  if (host === undefined)
    return problem("write the guest's IPv4 address, [IPv6 address] or name as the host");
  const isPort = /^\d{1,5}$/.test(port ?? "") && Number(port) >= 1 && Number(port) <= 65_535;
  if (!isPort && (port !== undefined || scheme === "tcp"))
    return problem(`write a port from 1 to 65535, as ${scheme}://HOST:8080`);
  if (scheme === "tcp") {
    if (path !== "" && path !== "/") return problem("delete the path, or write http:// instead of tcp://");
    return { kind: "tcp", host, port: Number(port) };
  }
  const url = `${scheme}://${authority}${path}`;
  return URL.canParse(url) ? { kind: "http", url } : problem(`write ${PROBE_EXPECTATION}`);
}

function hostOf(bracketed: string | undefined, plain: string): string | undefined {
  if (bracketed !== undefined) return bracketed.includes(":") ? parseAddress(bracketed)?.text : undefined;
  return looksLikeName(plain) ? plain : parseAddress(plain)?.text;
}
