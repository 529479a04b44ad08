import { AsyncLocalStorage } from "node:async_hooks";
import { hostname } from "node:os";
import { type Issuer, issuerOf, quotedForShell } from "@quorate/contracts";
import { issuerFromEnvironment, responsibleUser, processFacts } from "./issuer.ts";

/** The commands whose arguments are secret. */
const WITH_SECRETS = /^quorate (?:witness )?join$/;
/** The program that `vm hold` runs may be given a disk's passphrase, and a refused setting may be a password. */
const SECRET_OPTION =
  /((?:^|[,.])(?:data|\w*(?:passw(?:or)?d|secret|community)|(?:api_?)?key)=).*|("(?:data|password|key)"\s*:).*/s;
/** These options only locate the node, so they are left out of the recorded command. */
const PATH_OPTIONS: readonly string[] = ["--run-dir", "--state-dir"];

const commandLine = new AsyncLocalStorage<readonly string[]>();

/** Runs `act` with `args` as the command line that `issuer` reports. */
export function withCommandLine<Result>(
  args: readonly string[],
  act: () => Promise<Result>,
): Promise<Result> {
  return commandLine.run(args, act);
}

/** Returns who issued the current command or, for a command run remotely, on whose behalf it runs. */
export function issuer(environment: NodeJS.ProcessEnv = process.env): Issuer {
  const given = issuerFromEnvironment(environment);
  if (given !== null) return given;
  const command = commandText(commandLine.getStore() ?? []);
  return issuerOf({ user: person(environment), host: hostname(), command });
}

/**
 * For a command that acts on each of many operands. If its line is too long to be recorded whole, each action gets the
 * options and its own operand, instead of the first operands.
 */
export function issuerForEach(
  operands: readonly string[],
  environment: NodeJS.ProcessEnv = process.env,
): (operand: string) => Issuer {
  const whole = issuer(environment);
  const args = commandLine.getStore() ?? [];
  if (issuerFromEnvironment(environment) !== null || whole.command === commandText(args)) return () => whole;
  const omitted = new Set(operands);
  const rest = commandText(args.filter((arg) => !omitted.has(arg)));
  return (operand) =>
    issuerOf({ ...whole, command: `${rest} ${quotedForShell(operand)} and ${operands.length - 1} more` });
}

export function person(environment: NodeJS.ProcessEnv = process.env): string {
  const { login = null, account = "?" } = processFacts("self") ?? {};
  return responsibleUser({ environment, login, account });
}

/** Formats the command line so that it could be typed again, with secrets masked. */
export function commandText(args: readonly string[]): string {
  const parts = ["quorate"];
  let hasSecrets = false;
  for (let index = 0; index < args.length; index++) {
    const arg = args[index] ?? "";
    if (PATH_OPTIONS.includes(arg)) index += 1;
    else if (PATH_OPTIONS.every((option) => !arg.startsWith(`${option}=`)))
      parts.push(hasSecrets && arg !== "--json" ? "…" : quotedForShell(arg.replace(SECRET_OPTION, "$1$2…")));
    hasSecrets ||= parts.length <= 3 && WITH_SECRETS.test(parts.join(" "));
  }
  return parts.join(" ");
}
