import { expect, it } from "vitest";
import { collectHelp, commandsIn } from "../src/help.ts";
import { NamingOutput } from "../src/naming-output.ts";
import { commandName } from "../src/needs-package.ts";
import { buildProgram } from "../src/program.ts";
import { HELP_GROUPS } from "../src/program/help-groups.ts";

/** Parses a command line with the real program, and returns the command that it would run, or else the error. */
async function commandOf(line: string): Promise<string> {
  const args = (line.match(/'[^']*'|\S+/g) ?? []).slice(1).map((word) => word.replaceAll("'", ""));
  const output = new NamingOutput({ write: () => {}, writeError: () => {}, isTerminal: false });
  const program = buildProgram(output, args, () => {});
  program.hook("preAction", (_program, command) => {
    throw new Error(`quorate ${commandName(command)}`);
  });
  return program.parseAsync(args, { from: "user" }).then(
    () => "nothing",
    (error: Error) => error.message,
  );
}

it("each daily command has an example, and every example is accepted by its command", async () => {
  const daily = HELP_GROUPS["Daily work:"] ?? expect.unreachable();
  for (const { command, help } of await collectHelp()) {
    const example = /\nExample:\n {2}# .+\n {2}(.+)$/.exec(help)?.[1];
    if (example !== undefined) expect(await commandOf(example)).toBe(command);
    else if (commandsIn(help).length === 0) expect(daily, command).not.toContain(command.split(" ")[1]);
  }
});

it.each(["sim", "node load-gates --node-id 2", "node prepare-removal"])(
  "%s is hidden, and still accepted",
  async (line) => {
    const command = `quorate ${line.replace(/ --.*/, "")}`;
    expect(await commandOf(`quorate ${line}`)).toBe(command);
    expect((await collectHelp(...command.split(" ").slice(1, -1))).map((each) => each.command)).not.toContain(
      command,
    );
  },
);
