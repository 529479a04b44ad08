import { assertNever } from "@quorate/contracts";
import { isMulticast, parseAddress, parseSubnet, unusableReason } from "@quorate/contracts/addresses";
import { type CheckedValue, clipped, quoted, refused } from "./checked-value.ts";
import { checkDuration, durationExpectation, type DurationType } from "./durations.ts";
import { looksLikeName } from "./host-name.ts";
import { checkMembers, checkNodeNames, checkVmName, checkVmNames } from "./name-lists.ts";
import { checkProbe, PROBE_EXPECTATION } from "./probe.ts";
import {
  bareWord,
  checkClusterName,
  checkCommand,
  checkInterface,
  checkName,
  checkText,
  CLUSTER_NAME_EXPECTATION,
  INTERFACE_EXPECTATION,
} from "./pasted-text.ts";
import { checkDestination, checkGateway, DESTINATION_EXPECTATION, GATEWAY_EXPECTATION } from "./routes.ts";
import { isSafeToken, TIMING_INEQUALITY, TOKEN_MAXIMUM_MS, TOKEN_MINIMUM_MS, timingOf } from "../timing.ts";

/** The type of a key's value. The reference table gives one for each key, and both validation and the manual use it. */
export type ValueType =
  | { readonly kind: "integer"; readonly minimum: number; readonly maximum: number }
  | DurationType
  /** `totem.token`: a duration that is rejected if it would make leases too short to renew. */
  | { readonly kind: "token" }
  | { readonly kind: "boolean" }
  | { readonly kind: "word"; readonly words: readonly string[] }
  /** An address that a host can have. */
  | { readonly kind: "address" }
  /** The address of an interface or of a network. */
  | { readonly kind: "network" }
  /** A network with its prefix length. */
  | { readonly kind: "subnet" }
  | { readonly kind: "gateway" }
  /** Where a route leads: a network, one address or `default`. */
  | { readonly kind: "destination" }
  /** TCP ports and ranges of them. */
  | { readonly kind: "ports" }
  | { readonly kind: "multicast" }
  /** An address, or a host name that the caller can resolve. */
  | { readonly kind: "host" }
  /** A network mask. It is validated later, together with its address. */
  | { readonly kind: "mask" }
  | { readonly kind: "path" }
  | { readonly kind: "instant" }
  | { readonly kind: "interface" }
  | { readonly kind: "clusterName" }
  /** The members of a group. */
  | { readonly kind: "machines" }
  | { readonly kind: "vm" }
  | { readonly kind: "vms" }
  /** A list of node ids and names. */
  | { readonly kind: "nodes" }
  | { readonly kind: "probe" }
  | { readonly kind: "pattern"; readonly name: string; readonly pattern: RegExp; readonly rule: string }
  /** A command line for /bin/sh. */
  | { readonly kind: "command" }
  /** A name that people type in commands. */
  | { readonly kind: "name" }
  | { readonly kind: "text" };

/** Every spelling of yes and no that corosync knows anywhere. */
const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ["on", true],
  ["yes", true],
  ["1", true],
  ["true", true],
  ["off", false],
  ["no", false],
  ["0", false],
  ["false", false],
]);

const INSTANT = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(\.\d{1,3})?Z$/;

/** Validates one value against its type. `key` is only used in messages. */
export function checkValue(type: ValueType, key: string, text: string): CheckedValue {
  if (text === "")
    return refused(
      `"${key}" has no value`,
      `write ${expectation(type)} behind the colon, or delete the line`,
    );
  const checked = checkFilled(type, key, text);
  if (checked.ok) return checked;
  if (/[ \t]#/.test(text))
    return refused(checked.what, "move the comment to a line of its own: here the # is part of the value");
  const bare = bareWord(text).replace(/^\+(?=\d)/, "");
  const meant = [bare, bare.toLowerCase()].find((word) => word !== text && checkFilled(type, key, word).ok);
  if (meant === undefined) return checked;
  return refused(checked.what, bare === text ? `write ${meant}` : `write ${meant} and nothing around it`);
}

function checkFilled(type: ValueType, key: string, text: string): CheckedValue {
  switch (type.kind) {
    case "integer":
      return checkInteger(type, key, text);
    case "duration":
      return checkDuration(type, key, text);
    case "token":
      return checkToken(key, text);
    case "boolean": {
      const value = BOOLEANS.get(text.toLowerCase());
      return value === undefined ? mismatch(type, key, text) : { ok: true, value };
    }
    case "word":
      return type.words.includes(text) ? { ok: true, value: text } : mismatch(type, key, text);
    case "address":
      return checkAddress(type, key, text);
    case "network": {
      const address = parseAddress(text);
      if (address === undefined) return mismatch(type, key, text);
      if (!isMulticast(address)) return { ok: true, value: address.text };
      return refused(
        `"${key}" is the multicast address ${text}`,
        "write the address of the network or of the interface; the multicast address belongs in mcastaddr",
      );
    }
    case "subnet":
      return checkSubnet(type, key, text);
    case "gateway":
      return checkGateway(key, text);
    case "destination":
      return checkDestination(key, text);
    case "ports":
      return checkPorts(type, key, text);
    case "multicast": {
      const address = parseAddress(text);
      if (address === undefined) return mismatch(type, key, text);
      if (isMulticast(address)) return { ok: true, value: address.text };
      return refused(
        `"${key}" is ${text}, which is not a multicast address`,
        `write ${expectation(type)}, or "transport: udpu" in totem and no mcastaddr for unicast`,
      );
    }
    case "host":
      if (looksLikeName(text)) return { ok: true, value: text };
      return checkAddress(type, key, text);
    case "mask":
      return { ok: true, value: text };
    case "path":
      if (text.startsWith("/") && !text.split("/").includes("..") && !text.endsWith("/"))
        return { ok: true, value: text };
      return mismatch(type, key, text);
    case "instant":
      return checkInstant(type, key, text);
    case "interface":
      return checkInterface(key, text);
    case "clusterName":
      return checkClusterName(key, text);
    case "machines":
      return checkMembers(key, text);
    case "vm":
      return checkVmName(key, text);
    case "vms":
      return checkVmNames(key, text);
    case "nodes":
      return checkNodeNames(key, text);
    case "probe":
      return checkProbe(key, text);
    case "pattern":
      return type.pattern.test(text) ? { ok: true, value: text } : mismatch(type, key, text);
    case "command":
      return checkCommand(key, text);
    case "name":
      return checkName(key, text);
    case "text":
      return checkText(key, text);
    default:
      return assertNever(type);
  }
}

function checkInteger(
  type: Extract<ValueType, { kind: "integer" }>,
  key: string,
  text: string,
): CheckedValue {
  if (!/^[0-9]+$/.test(text)) {
    return refused(`"${key}" must be a whole number, not ${quoted(text)}`, `write ${expectation(type)}`);
  }
  const value = Number(text);
  if (value < type.minimum || value > type.maximum) {
    return refused(
      `"${key}" is ${clipped(text)}, outside ${type.minimum} to ${type.maximum}`,
      `write ${expectation(type)}`,
    );
  }
  return { ok: true, value };
}

const TOKEN: DurationType = {
  kind: "duration",
  minimum: TOKEN_MINIMUM_MS,
  maximum: TOKEN_MAXIMUM_MS,
  secondsBelow: TOKEN_MINIMUM_MS,
};
/** A larger value is unlikely to be a token that was meant in seconds. */
const TOKEN_SECONDS_MAXIMUM = 60;

function checkToken(key: string, text: string): CheckedValue {
  const value = /^\d+$/.test(text) ? Number(text) : 0;
  if (value === 0 || isSafeToken(value)) return checkDuration(TOKEN, key, text);
  const { leaseMs, leaseNeedMs } = timingOf(value);
  const here = `here ${round(leaseMs)} ms is less than ${round(leaseNeedMs)} ms`;
  const what = `"${key}" ${text} ms is unsafe: it needs ${TIMING_INEQUALITY}, and ${here}`;
  const seconds = value > TOKEN_SECONDS_MAXIMUM ? "" : `, or ${value * 1000} if seconds were meant`;
  return refused(what, `write ${TOKEN_MINIMUM_MS} or more${seconds}`);
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}

function checkAddress(type: ValueType, key: string, text: string): CheckedValue {
  const address = parseAddress(text);
  if (address === undefined) {
    if (/^[^/]+\/[0-9.]+$/.test(text)) {
      return refused(`"${key}" is ${quoted(text)}, an address with a mask`, "write the address alone here");
    }
    if (text.includes("%")) {
      return refused(
        `"${key}" is ${quoted(text)}, an address with a zone`,
        "write a global or unique local address: an interface's name may differ on the next host",
      );
    }
    if (/^[0-9.]+$/.test(text) && parseAddress(text.replace(/(^|\.)0+(?=[0-9])/g, "$1")) !== undefined) {
      const remedy = "write its numbers without leading zeros: some programs read those as octal";
      return refused(`"${key}" cannot be ${quoted(text)}`, remedy);
    }
    return mismatch(type, key, text);
  }
  const reason = unusableReason(address);
  if (reason === undefined) return { ok: true, value: address.text };
  return refused(
    `"${key}": ${text} ${reason}`,
    "write a fixed unicast address, reachable from the other nodes",
  );
}

function checkSubnet(type: ValueType, key: string, text: string): CheckedValue {
  const value = parseSubnet(text);
  if (value === undefined) return mismatch(type, key, text);
  const address = parseAddress(value.replace(/\/.*/, ""));
  const reason = address === undefined ? undefined : unusableReason(address);
  if (reason === undefined) return { ok: true, value };
  return refused(`"${key}": ${value} ${reason}`, `write ${expectation(type)}`);
}

/** Normalises the list to the form `3300,6800-7568`. */
function checkPorts(type: ValueType, key: string, text: string): CheckedValue {
  const parts = text
    .replace(/\s*-\s*/g, "-")
    .split(/[\s,]+/)
    .filter((part) => part !== "");
  const isPort = (port: number): boolean => port >= 1 && port <= 65_535;
  const areGood = parts.every((part) => {
    const [, first, last] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(part) ?? [];
    const [from, to] = [Number(first), Number(last ?? first)];
    return isPort(from) && isPort(to) && from <= to;
  });
  if (!areGood || parts.length === 0) return mismatch(type, key, text);
  return { ok: true, value: parts.join(",") };
}

function checkInstant(type: ValueType, key: string, text: string): CheckedValue {
  if (!INSTANT.test(text)) return mismatch(type, key, text);
  const instant = new Date(text);
  // Date rolls 31 February over to March; a date that doesn't exist must not pass.
  if (Number.isNaN(instant.getTime()) || instant.toISOString().slice(0, 19) !== text.slice(0, 19)) {
    return refused(`"${key}" is ${text}, which is no real date and time`, `write ${expectation(type)}`);
  }
  return { ok: true, value: instant.toISOString() };
}

/** Describes the valid values, as in `a whole number from 1 to 65535`. Both messages and the manual use it. */
export function expectation(type: ValueType): string {
  switch (type.kind) {
    case "integer":
      return `a whole number from ${type.minimum} to ${type.maximum}`;
    case "duration":
      return durationExpectation(type);
    case "token":
      return durationExpectation(TOKEN);
    case "boolean":
      return "on or off (also yes, no, 1, 0)";
    case "word":
      return type.words.join(" or ");
    case "address":
      return "an IPv4 or IPv6 address";
    case "network":
      return "the address of a network or of an interface in it";
    case "subnet":
      return "a network with its prefix length, as 10.0.9.0/24 or fd00:9::/64";
    case "gateway":
      return GATEWAY_EXPECTATION;
    case "destination":
      return DESTINATION_EXPECTATION;
    case "ports":
      return "ports and ranges of them, as 3300, 6800-7568";
    case "multicast":
      return "a multicast address, as 239.255.1.1 or ff15::1";
    case "host":
      return "an IPv4 or IPv6 address, or a name from /etc/hosts";
    case "mask":
      return "a mask, as 24 or 255.255.255.0";
    case "path":
      return "an absolute path without .., and without a / at its end";
    case "instant":
      return "an instant in UTC, as 2030-01-31T12:00:00Z";
    case "interface":
      return INTERFACE_EXPECTATION;
    case "clusterName":
      return CLUSTER_NAME_EXPECTATION;
    case "machines":
    case "vms":
      return "names, with blanks or commas between";
    case "vm":
      return "the name of a VM";
    case "nodes":
      return "ids or names of nodes, with blanks or commas between";
    case "probe":
      return PROBE_EXPECTATION;
    case "pattern":
      return `${type.name} (${type.rule})`;
    case "command":
    case "name":
    case "text":
      return "text";
    default:
      return assertNever(type);
  }
}

function mismatch(type: ValueType, key: string, text: string): CheckedValue {
  return refused(`"${key}" cannot be ${quoted(text)}`, `write ${expectation(type)}`);
}
