/**
 * `quorate join`: the new host's side of an invitation. It runs scripts from the inviting host, and from no one else.
 */
import { spawn } from "node:child_process";
import { connect, type TLSSocket } from "node:tls";
import { EXIT_CODES, QuorateError } from "@quorate/contracts";
import {
  InviterMessageSchema,
  readMessages,
  send,
  keepAlive,
  fingerprintOf,
  readTicket,
  type Ticket,
  outputOf,
} from "@quorate/provision";
import type { Output, CommandResult } from "../../output.ts";

const CONNECT_LIMIT_MS = 10_000;

export async function join(text: string, output: Output): Promise<CommandResult> {
  const ticket = readTicket(text);
  if (process.getuid?.() !== 0)
    throw new QuorateError(
      "NOT_ROOT",
      "Only root can add this host to a cluster.",
      "Run this command as root: sudo quorate join …",
    );
  return await accept(ticket, output);
}

export async function accept(ticket: Ticket, output: Output): Promise<CommandResult> {
  const socket = await connected(ticket);
  send(socket, { secret: ticket.secret.toString("base64url") });
  for await (const line of readMessages(socket, InviterMessageSchema)) {
    if ("say" in line) output.write(line.say);
    else if ("script" in line) send(socket, await runHere(line.script));
    else if ("end" in line) {
      const exit = line.isWell ? EXIT_CODES.ok : EXIT_CODES.error;
      return { json: { joined: line.isWell, message: line.end.trim() }, text: line.end, exit };
    }
  }
  throw new QuorateError(
    "HOST_UNREACHABLE",
    `${ticket.address} closed the connection: the invitation was used or has expired, or \`quorate invite\` was stopped there.`,
    "Make a new one on a host of the cluster: quorate invite. It continues from here, and nothing half-done is in force.",
  );
}

async function runHere(script: string) {
  const child = spawn("sh", ["-s"]);
  // The script may exit before it has read all of its input.
  child.stdin.on("error", () => undefined);
  child.stdin.end(script);
  return await outputOf(child);
}

/**
 * Connects to the inviting host. Throws QuorateError HOST_UNREACHABLE, or UNSAFE if its certificate does not match the
 * ticket.
 */
export async function connected({ address, port, fingerprint }: Ticket): Promise<TLSSocket> {
  return await new Promise((resolve, reject) => {
    // The certificate is checked against the ticket's fingerprint below, so no certificate authority is needed.
    const socket = connect({ host: address, port, rejectUnauthorized: false, minVersion: "TLSv1.3" });
    const fail = (why: string) => {
      socket.destroy();
      const remedy = `Check that \`quorate invite\` still waits there, and that no firewall blocks TCP port ${port}. For another port: quorate invite --port N`;
      reject(
        new QuorateError(
          "HOST_UNREACHABLE",
          `${address} does not answer on TCP port ${port}: ${why}.`,
          remedy,
        ),
      );
    };
    const timer = setTimeout(fail, CONNECT_LIMIT_MS, `not after ${CONNECT_LIMIT_MS / 1000} s`);
    socket.on("error", ({ message }) => fail(message));
    socket.once("secureConnect", () => {
      clearTimeout(timer);
      if (fingerprintOf(socket.getPeerCertificate().fingerprint256).equals(fingerprint)) {
        // The inviting host hangs up on a silent peer.
        keepAlive(socket);
        return resolve(socket);
      }
      socket.destroy();
      reject(
        new QuorateError(
          "UNSAFE",
          `${address} is not the host that made this invitation: it has a different certificate.`,
          "Nothing was sent. Find out which computer has that address, then make a new invitation: quorate invite",
        ),
      );
    });
  });
}
