/** `quorate notify`: tests this host's receivers, and copies their file to the other hosts. */
import { hostname } from "node:os";
import { EXIT_CODES, HostNames, printable, QuorateError } from "@quorate/contracts";
import { readNotifyFile, send, testNotification } from "@quorate/notify";
import { findMembers, type HostShell, readJson, saveNotifyFileScript, scriptError } from "@quorate/provision";
import { type NodeDirs, runningConfiguration } from "@quorate/queries";
import { DEFAULT_CONFIG_FILE, DEFAULT_RUN_DIR, notifyFilePath, readNodeFile } from "@quorate/runtime";
import { z } from "zod";
import type { CommandResult, Output } from "../../output.ts";
import { withSession } from "../../ssh-session.ts";

/** The receivers can be tested before the node has ever run. */
function thisHost({ runDir = DEFAULT_RUN_DIR, stateDir }: NodeDirs): {
  path: string;
  cluster: string;
  host: string;
} {
  try {
    const node = readNodeFile(runDir);
    const host = new HostNames(runningConfiguration(stateDir ?? node.stateDir)?.nodes ?? []).of(node.nodeId);
    return { path: notifyFilePath(node.configFile), cluster: node.clusterName, host };
  } catch (error) {
    if (!(error instanceof QuorateError) || runDir !== DEFAULT_RUN_DIR) throw error;
    return { path: notifyFilePath(DEFAULT_CONFIG_FILE), cluster: "Quorate", host: hostname() };
  }
}

export async function testReceivers(paths: NodeDirs): Promise<CommandResult> {
  const { path, ...origin } = thisHost(paths);
  const notification = testNotification(origin, Date.now());
  const receivers = await Promise.all(
    readNotifyFile(path).receivers.map(async (receiver) => {
      const outcome = await send(receiver, notification);
      return { receiver: receiver.name, sent: outcome.ok, problem: outcome.ok ? null : outcome.problem };
    }),
  );
  const lines = receivers.map(({ receiver, problem }) => {
    if (problem !== null) return `${receiver}: FAILED: ${problem}\n`;
    return `${receiver}: ${receiver.startsWith("mail") ? "accepted by sendmail; check that it arrives" : "sent"}\n`;
  });
  const isFine = receivers.every(({ sent }) => sent);
  const hint = isFine ? "" : `Check that receiver, and its section in ${path}.\n`;
  return {
    json: { receivers },
    text: lines.join("") + hint,
    exit: isFine ? EXIT_CODES.ok : EXIT_CODES.error,
  };
}

/** A host that cannot be reached does not keep the others from getting the file. */
export async function copyNotifyFile(
  options: NodeDirs & { json?: boolean },
  isTested: boolean,
  output: Output,
): Promise<CommandResult> {
  const { content } = readNotifyFile(thisHost(options).path);
  return withSession(options, output, async ({ connections }) => {
    const { members, shells } = await findMembers(connections, []);
    const hosts = await Promise.all(
      members.map(async ({ host, problem }) => {
        const shell = shells.get(host);
        if (shell === undefined) return { host, changed: false, problem: `${host}: ${problem}` };
        return { host, ...(await copyTo(shell, content, isTested)) };
      }),
    );
    const done = isTested ? ", and has sent a test message" : "";
    const lines = hosts.map(
      ({ host, changed, problem }) =>
        `${problem ?? `${host}: ${changed ? "has the file now" : "had the file already"}${done}.`}\n`,
    );
    const isFine = hosts.every(({ problem }) => problem === null);
    const text = printable(lines.join("")) + (isFine ? "" : "Fix that, and run the same command again.\n");
    return { json: { hosts }, text, exit: isFine ? EXIT_CODES.ok : EXIT_CODES.error };
  });
}

const TestAnswerSchema = z.object({
  receivers: z.array(z.object({ receiver: z.string(), problem: z.string().nullable() })).optional(),
  error: z.object({ message: z.string() }).optional(),
});

async function copyTo(
  shell: HostShell,
  content: Buffer,
  isTested: boolean,
): Promise<{ changed: boolean; problem: string | null }> {
  const saved = await shell.run(saveNotifyFileScript(content));
  if (saved.code !== 0)
    return { changed: false, problem: scriptError(shell.name, "save the file", saved).message };
  const changed = saved.stdout.includes("notify-file-changed");
  const tested = isTested ? await shell.run("quorate notify test --json") : null;
  if (tested === null || tested.code === 0) return { changed, problem: null };
  const { receivers = [], error } = readJson(TestAnswerSchema, tested.stdout) ?? {};
  const failures = receivers.flatMap(({ receiver, problem }) =>
    problem === null ? [] : `${receiver}: FAILED: ${problem}`,
  );
  const why = failures.join("; ") || error?.message || tested.stderr.trim().split("\n", 1).join("");
  return { changed, problem: `${shell.name}: has the file, but its test failed. ${why}` };
}
