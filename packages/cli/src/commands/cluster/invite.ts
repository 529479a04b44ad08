/** `quorate invite`: lets a new host join without ssh, by one command that is run on that host. */
import { findNode, takeSnapshot } from "@quorate/queries";
import { QuorateError } from "@quorate/contracts";
import { createInvitation } from "@quorate/provision";
import { NamingOutput } from "../../naming-output.ts";
import { failureText, type Output, type CommandResult } from "../../output.ts";
import type { SessionOptions } from "../../ssh-session.ts";
import { changeNodes } from "../node/add-remove.ts";

export interface InviteOptions extends Pick<SessionOptions, "yes" | "json"> {
  voter?: boolean;
  port: number;
}

const VALID_MS = 15 * 60_000;

export async function invite(options: InviteOptions, output: Output): Promise<CommandResult> {
  const { config, nodeId } = await takeSnapshot({});
  if (config === null)
    throw new QuorateError("STATE_MISSING", "This host has no configuration.", "See: quorate status");
  const [address = ""] = findNode(config, String(nodeId)).addresses;
  const { ticket, invitee } = await createInvitation(address, options.port, VALID_MS);
  // The ticket goes to stderr so that it is shown with --json too. No host can join without it.
  output.writeError(
    `On the new host, as root, with Quorate installed:\n\n  quorate join ${ticket}\n\nIt works once, within 15 minutes, while this command waits. Ctrl-C withdraws it.\n`,
  );
  const host = await invitee;
  const both: Output = {
    isTerminal: output.isTerminal,
    writeError: (text) => output.writeError(text),
    write(text) {
      output.write(text);
      host.print(text);
    },
  };
  try {
    const result = await changeNodes({ join: host.name, leave: null }, options, new NamingOutput(both), host);
    await host.end(result.text, true);
    return result;
  } catch (error) {
    const isExpected = error instanceof QuorateError;
    await host.end(
      isExpected ? failureText(error) : "It failed on the inviting host; see the error there.\n",
      false,
    );
    throw error;
  }
}
