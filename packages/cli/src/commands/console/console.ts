import { consoleAddresses, type NodeDirs, runningConfiguration } from "@quorate/queries";
import { QuorateError } from "@quorate/contracts";
import {
  createLogin,
  DEFAULT_RUN_DIR,
  healthPortOf,
  loopbackListener,
  readNodeFile,
  person,
} from "@quorate/runtime";
import { askHealthPort } from "../../health-port.ts";
import type { CommandResult } from "../../output.ts";

/**
 * Prints the console's URL and a one-time login link, after checking that the journal service, which serves it,
 * answers.
 */
export async function showConsole({ runDir = DEFAULT_RUN_DIR, stateDir }: NodeDirs): Promise<CommandResult> {
  const { healthBase } = readNodeFile(runDir);
  if (healthBase === 0) {
    const hint = "Start the node with --health-base PORT; the console is on PORT + 5.";
    throw new QuorateError(
      "USAGE",
      "This node was started with random ports (--health-base 0), so the console's port is not known.",
      hint,
    );
  }
  const port = healthPortOf("journal", healthBase);
  const url = `http://127.0.0.1:${port}/`;
  try {
    await askHealthPort(port, "/livez");
  } catch (error) {
    const hint =
      "`quorate status` says whether the node runs, and `quorate log journal` shows the service's log.";
    const message = `The console (service journal) does not answer on port ${port}.`;
    throw new QuorateError("REQUEST_TIMEOUT", message, hint, { cause: error });
  }
  // Anyone who serves the link's page could use its login.
  if (![0, process.geteuid?.()].includes(loopbackListener(port)?.uid ?? -1)) {
    const message = `Another user's program listens on port ${port} instead of the console, so no login was made.`;
    throw new QuorateError("PORT_TAKEN", message, `Find it, and stop it: ss -ltnp 'sport = :${port}'`);
  }
  const tunnel = `ssh -L ${port}:127.0.0.1:${port} root@HOST`;
  const config = runningConfiguration(stateDir ?? readNodeFile(runDir).stateDir);
  const network = config === null ? [] : consoleAddresses(config);
  const { secret, untilMs } = createLogin(runDir, person());
  const login = `${url}#login=${secret}`;
  return {
    json: { url, tunnel, network, login, loginUntil: new Date(untilMs).toISOString() },
    text: `${url}
This address is enough for root to look. As another user, or to change things, open this link; it works once, within 15 minutes:
${login}
From another computer, run this first, with this host's name, then open the same link there: ${tunnel}
${network.map((address) => `Over the network, with a token (quorate token create NAME): ${address}\n`).join("")}`,
  };
}
