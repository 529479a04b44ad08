import { randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import { accept } from "../src/commands/join.ts";
import { type Door, openDoor } from "../src/invitation/door.ts";
import { formatTicket, readTicket } from "../src/invitation/ticket.ts";

const LIMIT_MS = 30_000;

async function invited(): Promise<Door> {
  return await openDoor("127.0.0.1", 0, LIMIT_MS);
}

function silent() {
  const said: string[] = [];
  const write = (text: string) => void said.push(text);
  return { said, output: { write, complain: write, isTerminal: false } };
}

describe("an invitation", () => {
  it("lets one host in, which does what it is told and shows how that goes", async () => {
    const { ticket, guest } = await invited();
    const { said, output } = silent();
    const joining = accept(readTicket(ticket), output);
    const host = await guest;
    const [first, second] = await Promise.all([
      host.run("printf 'a\\nb'; echo c >&2; exit 3"),
      host.run("cat; echo d"),
    ]);
    expect(first).toEqual({ code: 3, stdout: "a\nb", stderr: "c\n" });
    expect(second).toEqual({ code: 0, stdout: "d\n", stderr: "" });
    host.say("Half done…\n");
    await host.end("Done.\n", true);
    expect(await joining).toMatchObject({ text: "Done.\n", exit: 0 });
    expect(said).toEqual(["Half done…\n"]);
    await expect(accept(readTicket(ticket), output)).rejects.toThrow("does not answer on TCP port");
  });

  it("is good for nothing without its secret, and goes on waiting", async () => {
    const { ticket, guest } = await invited();
    const guess = { ...readTicket(ticket), secret: randomBytes(16) };
    await expect(accept(guess, silent().output)).rejects.toThrow("closed the connection");
    const joining = accept(readTicket(ticket), silent().output);
    await (await guest).end("Done.\n", true);
    expect((await joining).exit).toBe(0);
  });

  it("sends nothing to a host that is not the one that made it", async () => {
    const { ticket, guest } = await invited();
    const other = { ...readTicket(ticket), fingerprint: randomBytes(16) };
    await expect(accept(other, silent().output)).rejects.toThrow("is not the host that made this invitation");
    const joining = accept(readTicket(ticket), silent().output);
    await (await guest).end("No.\n", false);
    expect((await joining).exit).toBe(1);
  });

  it("is over after its time", async () => {
    const { guest } = await openDoor("127.0.0.1", 0, 20);
    await expect(guest).rejects.toThrow("it has expired");
  });

  it("is read back as it was written, and not in parts", () => {
    for (const address of ["10.0.0.1", "fd00::1"]) {
      const ticket = { address, port: 5408, secret: randomBytes(16), fingerprint: randomBytes(16) };
      const text = formatTicket(ticket);
      expect(readTicket(text)).toEqual(ticket);
      expect(() => readTicket(text.slice(0, -3))).toThrow("This is not an invitation");
    }
  });
});
