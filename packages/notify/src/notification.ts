import { printable } from "@quorate/contracts";
import { BLACKOUT_CODE, type Incident, type Phase, type Scope } from "@quorate/core-notify";
import { dayAndTime, duration } from "@quorate/queries";

/** One message. A webhook gets it as its body, and a command on its standard input. */
export interface Notification {
  readonly id: string;
  readonly state: "opened" | "closed" | "test";
  readonly severity: "critical" | "warning" | "info";
  readonly scope: Scope;
  readonly cluster: string;
  /** The host that sends it. */
  readonly host: string;
  /** One line. */
  readonly title: string;
  readonly text: string;
  readonly codes: readonly string[];
  readonly vms: readonly string[];
  readonly beganAt: string;
  readonly endedAt: string | null;
}

export interface Origin {
  readonly cluster: string;
  readonly host: string;
}

const TITLE_LIMIT = 160;
const LINE_LIMIT = 600;

export function notificationOf(incident: Incident, phase: Phase, scope: Scope, origin: Origin): Notification {
  const { id, beganAtMs, items, vms } = incident;
  const { title, lines } = incident[phase] ?? incident.opening;
  // An opening message that was delayed stays as it was written, because its closing message follows.
  const endedAtMs = phase === "closing" ? incident.endedAtMs : null;
  // A blackout is noticed only when the hosts are back, so the time since then is not how long it lasted.
  const isBlackout = items.some(({ code }) => code === BLACKOUT_CODE);
  const lasted =
    endedAtMs === null
      ? ""
      : isBlackout
        ? `, and was over at ${withZone(endedAtMs)}`
        : `, and lasted ${duration(Math.max(1000, endedAtMs - beganAtMs))}`;
  const footer = `Incident ${id} was noticed at ${withZone(beganAtMs)}${lasted}. Sent by ${origin.host}.`;
  return {
    id,
    state: phase === "opening" ? "opened" : "closed",
    severity: incident.isCritical ? "critical" : "warning",
    scope,
    ...origin,
    title: oneLine(`[${origin.cluster}] ${title}`, TITLE_LIMIT),
    text: [...lines, footer].map((line) => oneLine(line, LINE_LIMIT)).join("\n"),
    codes: [...new Set(items.map(({ code }) => code))],
    vms,
    beganAt: new Date(beganAtMs).toISOString(),
    endedAt: endedAtMs === null ? null : new Date(endedAtMs).toISOString(),
  };
}

export function testNotification(origin: Origin, wallMs: number): Notification {
  return {
    id: `test-${wallMs.toString(36)}`,
    state: "test",
    severity: "info",
    scope: "host",
    ...origin,
    title: oneLine(`[${origin.cluster}] Test from ${origin.host}`, TITLE_LIMIT),
    text: oneLine(`Somebody ran quorate notify test on ${origin.host} at ${withZone(wallMs)}.`, LINE_LIMIT),
    codes: [],
    vms: [],
    beganAt: new Date(wallMs).toISOString(),
    endedAt: null,
  };
}

/** The reader may be in another time zone. */
function withZone(wallMs: number): string {
  const zone = /GMT([+-]\d\d)(\d\d)/.exec(new Date(wallMs).toTimeString());
  return `${dayAndTime(wallMs)} ${zone?.[1]}:${zone?.[2]}`;
}

/** Names and the errors of tools can neither add lines nor control a terminal. */
function oneLine(text: string, limit: number): string {
  const characters = [...printable(text.replaceAll(/[\r\n\t]+/g, " "))];
  return characters.length > limit ? `${characters.slice(0, limit - 1).join("")}…` : characters.join("");
}
