/** The issuer is the person who gave a command. Requests carry it, and the resulting reasons name it. */
import { z } from "zod";
import type { ReceivedReason } from "./reason.ts";
import { printable } from "../util/printable.ts";

/**
 * An environment variable that holds an issuer as JSON. A program that runs a command on a person's behalf sets it: the
 * console to the logged-in user, and a command that spans several hosts to the user who typed it.
 */
export const ISSUER_VARIABLE = "QUORATE_ISSUER";

const NAME_LIMIT = 100;
const COMMAND_LIMIT = 300;

/** The host on which the command was typed supplies this. Other hosts only record it, and base no decision on it. */
export const IssuerSchema = z.object({
  /** The user name: the invoking user under `sudo`, or the login name at the console. */
  user: z.string().min(1).max(NAME_LIMIT),
  /** The name of the host on which the command was given. */
  host: z.string().max(NAME_LIMIT),
  /** The interface that was used, such as "console". It is absent for the command line. */
  via: z.string().min(1).max(20).optional(),
  /** The command as it was typed, with secrets removed. */
  command: z.string().max(COMMAND_LIMIT),
});
export type Issuer = z.infer<typeof IssuerSchema>;

/** Truncates an issuer's fields to the limits of the schema. */
export function issuerOf({ user, host, via, command }: Issuer): Issuer {
  const cut = (text: string, limit: number) => (text.length > limit ? `${text.slice(0, limit - 1)}…` : text);
  return {
    user: cut(user === "" ? "?" : user, NAME_LIMIT),
    host: cut(host, NAME_LIMIT),
    ...(via === undefined ? {} : { via }),
    command: cut(command, COMMAND_LIMIT),
  };
}

/** Adds the issuer to the reason's first sentence and to its facts. Without an issuer the reason is unchanged. */
export function issuedBy<Given extends ReceivedReason>(reason: Given, by: Issuer | null | undefined): Given {
  if (by == null) return reason;
  const { user, host, via, command } = by;
  const facts = { ...reason.facts, by: user, byHost: host, command, ...(via === undefined ? {} : { via }) };
  return { ...reason, message: reason.message.replace(/\.(?=\s|$)/, () => `${issuerNote(facts)}.`), facts };
}

/** The issuer in a reason's facts, as ` (anna on h1: quorate shutdown)`. It is empty if they name none. */
export function issuerNote({ by, byHost, command, via }: NonNullable<ReceivedReason["facts"]>): string {
  if (command === undefined) return "";
  const where = via === undefined ? `on ${byHost}` : `by the ${via} of ${byHost}`;
  return ` (${printable(`${by} ${where}: ${command}`).replaceAll(/[\n\t]/g, " ")})`;
}
