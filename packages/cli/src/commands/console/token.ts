import { createHash, randomBytes } from "node:crypto";
import { locateNode, type NodeDirs, runningConfiguration } from "@quorate/queries";
import { type ConsoleToken, hasExpired, QuorateError } from "@quorate/contracts";
import { addConsoleToken, removeConsoleToken } from "@quorate/corosync-conf";
import type { CommandResult } from "../../output.ts";
import { formatTable } from "../../table.ts";
import { propose } from "../config/change.ts";

/** Creates a console access token and shows it once. The configuration stores only its fingerprint. */
export async function createToken(
  paths: NodeDirs,
  name: string,
  role: ConsoleToken["role"],
  lifetimeMs: number | undefined,
): Promise<CommandResult> {
  if (tokensOf(paths).some((token) => token.name === name)) {
    const hint = `Choose another name, or revoke the old one: quorate token revoke ${name}`;
    throw new QuorateError("USAGE", `There is already a token ${name}.`, hint);
  }
  const token = randomBytes(24).toString("base64url");
  const fingerprint = createHash("sha256").update(token).digest("hex");
  const expiry = lifetimeMs === undefined ? {} : { expires: new Date(Date.now() + lifetimeMs).toISOString() };
  const until = expiry.expires === undefined ? "" : ` until ${expiry.expires}`;
  const message = `${name} may use the console as ${role}${until}.`;
  const { json, text } = await propose(paths, { code: "operator_token", message }, ({ document }) =>
    addConsoleToken(document, { name, role, fingerprint, ...expiry }),
  );
  return {
    json: { ...(json as object), name, role, ...expiry, token },
    text: `${text}The token, which is shown only once:\n${token}\n`,
  };
}

export async function revokeToken(paths: NodeDirs, name: string): Promise<CommandResult> {
  const message = `The console's token ${name} is no longer valid.`;
  return propose(paths, { code: "operator_token", message }, ({ document }) => {
    const changed = removeConsoleToken(document, name);
    if (changed !== null) return changed;
    throw new QuorateError("NOTHING_KNOWN", `There is no token ${name}.`, "See: quorate token list");
  });
}

export async function listTokens(paths: NodeDirs): Promise<CommandResult> {
  const json = tokensOf(paths).map((token) => ({
    name: token.name,
    role: token.role,
    expires: token.expires ?? null,
    hasExpired: hasExpired(token, Date.now()),
  }));
  const rows = json.map((each) => [
    each.name,
    each.role,
    `${each.expires ?? "never"}${each.hasExpired ? " (expired)" : ""}`,
  ]);
  return {
    json,
    text: json.length === 0 ? "There are no tokens.\n" : formatTable([["NAME", "ROLE", "EXPIRES"], ...rows]),
  };
}

function tokensOf(paths: NodeDirs): readonly ConsoleToken[] {
  return runningConfiguration(locateNode(paths).stateDir)?.console?.tokens ?? [];
}
