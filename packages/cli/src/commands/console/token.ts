import { createHash, randomBytes } from "node:crypto";
import { locateNode, type NodeDirs, runningConfiguration } from "@quorate/queries";
import { type ConsoleToken, QuorateError } from "@quorate/contracts";
import { addConsoleToken, removeConsoleToken } from "@quorate/corosync-conf";
import type { CommandResult } from "../../output.ts";
import { formatTable } from "../../table.ts";
import { propose } from "../config/change.ts";

/** Creates a console access token and shows it once. The configuration stores only its fingerprint. */
export async function createToken(
  paths: NodeDirs,
  name: string,
  role: ConsoleToken["role"],
): Promise<CommandResult> {
  if (tokensOf(paths).some((token) => token.name === name)) {
    const hint = `Choose another name, or revoke the old one: quorate token revoke ${name}`;
    throw new QuorateError("USAGE", `There is already a token ${name}.`, hint);
  }
  const token = randomBytes(24).toString("base64url");
  const fingerprint = createHash("sha256").update(token).digest("hex");
  const message = `${name} may use the console as ${role}.`;
  const { json, text } = await propose(paths, { code: "operator_token", message }, ({ document }) =>
    addConsoleToken(document, { name, role, fingerprint }),
  );
  return {
    json: { ...(json as object), name, role, token },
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
  const json = tokensOf(paths).map(({ name, role }) => ({ name, role }));
  const rows = json.map(({ name, role }) => [name, role]);
  return {
    json,
    text: json.length === 0 ? "There are no tokens.\n" : formatTable([["NAME", "ROLE"], ...rows]),
  };
}

function tokensOf(paths: NodeDirs): readonly ConsoleToken[] {
  return runningConfiguration(locateNode(paths).stateDir)?.console?.tokens ?? [];
}
