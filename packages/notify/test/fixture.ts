import type { Incident } from "@quorate/core-notify";
import { type Notification, notificationOf } from "../src/notification.ts";
import { parseNotifyFile, type Receiver } from "../src/notify-file.ts";

/** A name that is markup, a mention, a header, an encoded word and shell code. */
export const HOSTILE =
  "Büro <!channel> *a* _b_ & =?UTF-8?B?QQ==?= $(touch x) `id` 🙂\r\nBcc: x@example.org\n.\n\u001b[2J";

export function receiverOf(kind: string, ...lines: string[]): Receiver {
  const [receiver] = parseNotifyFile(`${kind} {\n${lines.join("\n")}\n}\n`, "notify.conf");
  if (receiver === undefined) throw new Error("no receiver");
  return receiver;
}

export function notificationAbout(
  vm: string,
  phase: "opening" | "closing" = "opening",
  lines = 1,
): Notification {
  const message = {
    title: `${vm} crashed`,
    lines: Array<string>(lines).fill(`${vm} is running.`),
    atMs: 0,
    doneFor: [],
  };
  const incident: Incident = {
    id: "abc-2",
    revision: 1,
    isCritical: true,
    vms: [vm],
    why: null,
    beganAtMs: 0,
    endedAtMs: 5000,
    items: [],
    receivers: [],
    opening: message,
    closing: message,
  };
  return notificationOf(incident, phase, "cluster", { cluster: "Prod 1", host: "h2" });
}

/** Reads a header's value by RFC 2047. Each word must be whole UTF-8. */
export function decodedHeader(value: string): string {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  return value.replaceAll(/=\?UTF-8\?B\?([^?]*)\?=\s*/g, (_, word: string) =>
    decoder.decode(Buffer.from(word, "base64")),
  );
}
