/** Formats a notification for each kind of receiver. Names are escaped, so that no service reads them as markup or as a header. */
import type { Notification } from "./notification.ts";
import type { Target } from "./notify-file.ts";

/** Telegram takes 4,096 characters, and ntfy 4,096 bytes. Slack takes more, but splits a message at 4,000 characters. */
const TEXT_LIMIT_BYTES = 3800;

export interface HttpForm {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export function httpForm(target: Extract<Target, { url: URL }>, notification: Notification): HttpForm {
  const { title, text, state, severity } = notification;
  const login = target.token === null ? {} : { authorization: `Bearer ${target.token}` };
  const json = (body: object) => ({
    headers: { ...login, "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  switch (target.kind) {
    case "webhook":
      return json(notification);
    case "slack":
      return json({
        text: shortened(escapedForSlack(`${title}\n${text}`)),
        mrkdwn: false,
        unfurl_links: false,
      });
    case "telegram":
      // Without a parse_mode, Telegram reads no markup.
      return json({
        chat_id: target.chatId,
        text: shortened(`${title}\n${text}`),
        link_preview_options: { is_disabled: true },
      });
    case "ntfy": {
      const isOpening = state === "opened";
      const headers = {
        ...login,
        "content-type": "text/plain; charset=utf-8",
        title: encodedWords(title).join(" "),
        priority: isOpening && severity === "critical" ? "high" : "default",
        tags: isOpening ? "warning" : "white_check_mark",
      };
      return { headers, body: shortened(text) };
    }
  }
}

/** The closing mail is a reply to the opening one, so mail programs show them together. */
export function mailForm(target: Extract<Target, { kind: "mail" }>, notification: Notification): string {
  const { id, state, cluster, title, text } = notification;
  const messageId = (of: string) =>
    `<${id}.${of}@${cluster.replaceAll(/[^A-Za-z\d-]/g, "-")}.quorate.invalid>`;
  const body = Buffer.from(`${text}\n`.replaceAll("\n", "\r\n")).toString("base64");
  return [
    ...(target.from === null ? [] : [`From: ${target.from}`]),
    `To: ${target.to.join(",\n ")}`,
    `Subject: ${encodedWords(title).join("\n ")}`,
    `Date: ${new Date().toUTCString().replace("GMT", "+0000")}`,
    `Message-ID: ${messageId(state)}`,
    ...(state === "closed"
      ? ["In-Reply-To", "References"].map((name) => `${name}: ${messageId("opened")}`)
      : []),
    "Auto-Submitted: auto-generated",
    "MIME-Version: 1.0",
    "Content-Type: text/plain; charset=utf-8",
    // Base64 passes every relay, whatever the characters and the length of the lines.
    "Content-Transfer-Encoding: base64",
    "",
    ...(body.match(/.{1,76}/g) ?? []),
    "",
  ].join("\n");
}

function escapedForSlack(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}

/** Drops lines before the last one, which has the incident's id. */
function shortened(text: string): string {
  const lines = text.split("\n");
  const last = lines.pop() ?? "";
  let result = text;
  while (Buffer.byteLength(result) > TEXT_LIMIT_BYTES && lines.pop() !== undefined)
    result = [...lines, "…", last].join("\n");
  return result;
}

/** With the name of the header, a line with an encoded word of so many bytes stays within the 76 characters of RFC 2047. */
const WORD_BYTES = 39;

/** Encodes a header's value by RFC 2047, unless it is ASCII that nobody would take for an encoded word. */
function encodedWords(text: string): string[] {
  if (/^[ -~]*$/.test(text) && !text.includes("=?")) return [text];
  const words = [""];
  for (const character of text) {
    if (Buffer.byteLength(words.at(-1) + character) > WORD_BYTES) words.push("");
    words[words.length - 1] += character;
  }
  return words.map((word) => `=?UTF-8?B?${Buffer.from(word).toString("base64")}?=`);
}
