import { mentioning } from "@quorate/testing";
import { describe, expect, it } from "vitest";
import { accept, connected } from "../src/commands/cluster/join.ts";
import { type Invitation, createInvitation, formatTicket, readTicket, send } from "@quorate/provision";

const LIMIT_MS = 30_000;

async function invited(): Promise<Invitation> {
  return await createInvitation("127.0.0.1", 0, LIMIT_MS);
}

function silent() {
  const printed: string[] = [];
  const write = (text: string) => void printed.push(text);
  return { printed, output: { write, writeError: write, isTerminal: false } };
}

describe("an invitation", () => {
  it("admits one host, which runs the scripts and prints the progress", async () => {
    const { ticket, invitee } = await invited();
    const { printed, output } = silent();
    const joining = accept(readTicket(ticket), output);
    const host = await invitee;
    const [first, second] = await Promise.all([
      host.run("printf 'a\\nb'; echo c >&2; exit 3"),
      host.run("cat; echo d"),
    ]);
    expect(first).toEqual({ code: 3, stdout: "a\nb", stderr: "c\n" });
    expect(second).toEqual({ code: 0, stdout: "d\n", stderr: "" });
    host.print("Half done…\n");
    await host.end("Done.\n", true);
    expect(await joining).toMatchObject({ text: "Done.\n", exit: 0 });
    expect(printed).toEqual(["Half done…\n"]);
    await expect(accept(readTicket(ticket), output)).rejects.toThrow(mentioning("TCP port"));
  });

  it("rejects a wrong secret, and keeps waiting", async () => {
    const { ticket, invitee } = await invited();
    const guess = { ...readTicket(ticket), secret: Buffer.alloc(16, "secret") };
    await expect(accept(guess, silent().output)).rejects.toThrow(mentioning("closed"));
    const joining = accept(readTicket(ticket), silent().output);
    await (await invitee).end("Done.\n", true);
    expect((await joining).exit).toBe(0);
  });

  it("sends nothing to a host with another certificate", async () => {
    const { ticket, invitee } = await invited();
    const other = { ...readTicket(ticket), fingerprint: Buffer.alloc(16, "fingerprint") };
    await expect(accept(other, silent().output)).rejects.toThrow(mentioning("not", "made", "invitation"));
    const joining = accept(readTicket(ticket), silent().output);
    await (await invitee).end("No.\n", false);
    expect((await joining).exit).toBe(1);
  });

  it("gets keep-alives from an invitee that only waits, as a witness does", async () => {
    const { ticket, invitee } = await invited();
    const socket = await connected(readTicket(ticket));
    send(socket, { secret: readTicket(ticket).secret.toString("base64url") });
    const host = await invitee;
    const { bytesWritten } = socket;
    await expect.poll(() => socket.bytesWritten).toBeGreaterThan(bytesWritten);
    socket.resume();
    await host.end("Done.\n", true);
  });

  it("expires", async () => {
    const { invitee } = await createInvitation("127.0.0.1", 0, 20);
    await expect(invitee).rejects.toThrow(mentioning("expired"));
  });

  it("has a ticket that round-trips, and is refused when truncated", () => {
    for (const address of ["10.0.0.1", "fd00::1"]) {
      const ticket = {
        address,
        port: 5408,
        secret: Buffer.alloc(16, "secret"),
        fingerprint: Buffer.alloc(16, "fingerprint"),
      };
      const text = formatTicket(ticket);
      expect(readTicket(text)).toEqual(ticket);
      expect(() => readTicket(text.slice(0, -3))).toThrow(mentioning("not an invitation"));
    }
  });
});
