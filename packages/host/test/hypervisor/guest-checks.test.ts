import * as fc from "fast-check";
import { expect, it } from "vitest";
import { pingAgent, setClock, signOfBackup } from "../../src/hypervisor/guest-checks.ts";
import { type DomainCommand, toVirshError } from "../../src/hypervisor/virsh.ts";

const AGENT =
  "<devices><channel><target name='org.qemu.guest_agent.0' state='connected'/></channel></devices>";

/** qemu-ga 10 says this both while the file systems are frozen, and if its configuration forbids the command. */
const REFUSED = new Error("Command guest-get-time has been disabled: the command is not allowed");
const SILENT = new Error("Gast-Agent antwortet nicht");

it.each([
  ["answers", "1700000000", null, true, false],
  ["is frozen", REFUSED, '{"return":"frozen"}', true, true],
  ["is frozen and returns an unknown error text", new Error("not now"), '{"return":"frozen"}', true, true],
  ["may not tell the time", REFUSED, '{"return":"thawed"}', true, false],
  ["may tell neither", REFUSED, REFUSED, true, false],
  ["hangs", SILENT, SILENT, false, false],
])("a guest agent that %s", async (_name, time, status, isAlive, isFrozen) => {
  const answers: Record<string, string | Error | null> = {
    domjobinfo: "Job type:         None",
    dumpxml: `<domain>${AGENT}</domain>`,
    domtime: time,
    "qemu-agent-command": status,
  };
  const run = async (command: DomainCommand) => {
    const [name = ""] = command("uuid");
    const answer = answers[name] ?? expect.unreachable(`${name} would taint the domain`);
    if (answer instanceof Error) throw toVirshError(name, answer.message);
    return answer;
  };
  expect([(await pingAgent(run)) === null, (await signOfBackup(run)) !== null]).toEqual([isAlive, isFrozen]);
});

it.each([
  ["Linux reads its hardware clock", "os.id : debian", "utc", ["--sync"], true],
  ["Windows only asks its time service", "os.id : mswindows", "localtime", ["--sync", "--now"], true],
  ["an unknown system may be Windows", new Error("not allowed"), "utc", ["--sync", "--now"], true],
  ["Windows has a time of its own", "os.id : mswindows", "variable", ["--sync"], false],
])("a guest's clock counts as set only if it was: %s", async (_name, system, offset, asked, isSet) => {
  const flags: string[] = [];
  const run = async (command: DomainCommand) => {
    const [name = "", , flag = ""] = command("uuid");
    if (name === "dumpxml") return `<domain><clock offset='${offset}'/>${AGENT}</domain>`;
    if (name === "domtime") return String(flags.push(flag));
    if (system instanceof Error) throw toVirshError(name, system.message);
    return system;
  };
  expect([(await setClock(run)) === null, flags]).toEqual([isSet, asked]);
});

it("whatever error a guest agent words, its probe fails with one short line, and libvirt is not blamed", async () => {
  const phrases = fc.constantFrom(
    "Cannot recv data",
    "Permission denied",
    "\u001b[2J\r\u009b",
    " ".repeat(20_000),
  );
  const words = fc.array(fc.oneof(phrases, fc.string({ unit: "binary" }))).map((parts) => parts.join(""));
  const isShort = fc.property(words, async (text) => {
    const message = `internal error: unable to execute QEMU agent command 'guest-get-time': ${text}.`;
    const failure = await pingAgent((command) => Promise.reject(toVirshError(command("")[0] ?? "", message)));
    expect(failure).toMatch(/^\P{Cc}{1,2100}$/u);
  });
  await fc.assert(isShort);
});
