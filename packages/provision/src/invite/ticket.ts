import { randomBytes } from "node:crypto";
import { QuorateError } from "@quorate/contracts";

/** The contents of an invitation. It is useless once it has been used or has expired. */
export interface Ticket {
  address: string;
  port: number;
  /** The secret that authenticates the new host to the cluster. */
  secret: Buffer;
  /** The fingerprint of the inviting host's certificate, which prevents impersonation. */
  fingerprint: Buffer;
}

const SECRET_BYTES = 16;
const FINGERPRINT_BYTES = 16;

export function newSecret(): Buffer {
  return randomBytes(SECRET_BYTES);
}

/** Truncates a certificate's digest to 128 bits, which is still too long to find a second certificate for. */
export function fingerprintOf(digest: string): Buffer {
  return Buffer.from(digest.replaceAll(":", ""), "hex").subarray(0, FINGERPRINT_BYTES);
}

export function formatTicket({ address, port, secret, fingerprint }: Ticket): string {
  const host = address.includes(":") ? `[${address}]` : address;
  return `${host}:${port}/${Buffer.concat([secret, fingerprint]).toString("base64url")}`;
}

/** Parses a ticket. Throws QuorateError USAGE if it is malformed or incomplete. */
export function readTicket(text: string): Ticket {
  const [, six, four, port, code = ""] =
    /^(?:\[([\da-f:.]+)\]|([\d.]+)):(\d{1,5})\/([\w-]+)$/i.exec(text) ?? [];
  const bytes = Buffer.from(code, "base64url");
  if (port === undefined || bytes.length !== SECRET_BYTES + FINGERPRINT_BYTES)
    throw new QuorateError(
      "USAGE",
      "This is not an invitation, or part of it is missing.",
      "Copy the whole line that `quorate invite` prints on a host of the cluster.",
    );
  return {
    address: six ?? four ?? "",
    port: Number(port),
    secret: bytes.subarray(0, SECRET_BYTES),
    fingerprint: bytes.subarray(SECRET_BYTES),
  };
}
