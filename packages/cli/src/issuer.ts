import { AsyncLocalStorage } from "node:async_hooks";
import { hostname } from "node:os";
import { quotedForShell } from "@quorate/answers";
import { type Issuer, issuerOf } from "@quorate/contracts";
import { issuerGiven, personBehind, processFacts } from "@quorate/runtime";

/** The commands whose arguments are secret. */
const WITH_SECRETS: readonly string[] = ["quorate join", "quorate witness join"];
/** These options only locate the node, so they are left out of the recorded command. */
const PLACES: readonly string[] = ["--run-dir", "--state-dir"];

const typed = new AsyncLocalStorage<readonly string[]>();

/** Runs `act` with `args` as the command line that `issuer` reports. */
export function asTyped<Result>(args: readonly string[], act: () => Promise<Result>): Promise<Result> {
  return typed.run(args, act);
}

/** Returns who issued the current command or, for a command run remotely, on whose behalf it runs. */
export function issuer(environment: NodeJS.ProcessEnv = process.env): Issuer {
  const given = issuerGiven(environment);
  if (given !== null) return given;
  const command = commandText(typed.getStore() ?? []);
  return issuerOf({ user: person(environment), host: hostname(), command });
}

export function person(environment: NodeJS.ProcessEnv = process.env): string {
  const { login = null, account = "?" } = processFacts("self") ?? {};
  return personBehind({ environment, login, account });
}

/** Formats the command line so that it could be typed again, with secrets masked. */
export function commandText(args: readonly string[]): string {
  const words = ["quorate"];
  for (let index = 0; index < args.length; index++) {
    const word = args[index] ?? "";
    if (PLACES.includes(word)) index += 1;
    else if (PLACES.every((option) => !word.startsWith(`${option}=`)))
      words.push(WITH_SECRETS.includes(words.join(" ")) ? "…" : quotedForShell(word));
  }
  return words.join(" ");
}
