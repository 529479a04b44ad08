/** `quorate drill --host-loss`: one host is cut off from the others for a few seconds, as if it had died. */
import {
  findNode,
  type VmLine,
  vmLines,
  type NodeDirs,
  type Snapshot,
  statusOf,
  takeSnapshot,
} from "@quorate/queries";
import { type ClusterConfig, type NodeId, QuorateError, type QuorumMessage } from "@quorate/contracts";
import { cutScript, UNCUT_SCRIPT, scriptError, sshNameOf, type HostShell } from "@quorate/provision";
import { type Drill, type HandOver, storeDrill, storedDrills } from "@quorate/runtime";
import { handOverLine } from "./drill-text.ts";
import { DrillMonitor } from "./monitor.ts";
import type { Output, CommandResult } from "../../output.ts";
import { withSession } from "../../ssh-session.ts";
import { withBus } from "../config/change.ts";
import type { Prompt } from "../../prompt.ts";
import { nextMasterAfter, quorumWarningWithout } from "../node/drain.ts";
import { drillResult } from "./handover.ts";

/**
 * The cut lasts this long plus three tokens. The other hosts need one or two seconds to take over and start the VMs.
 */
const CUT_S = 5;
/** This is generous because a node that has left often is quarantined for longer before it may rejoin. */
const BACK_LIMIT_MS = 120_000;

export interface HostLossOptions {
  /** The node to cut off. Defaults to the master. */
  readonly wanted: string | undefined;
  /** Prompts for confirmation. Null with `--yes`. */
  readonly ask: Prompt | null;
  readonly json: boolean;
}

export async function drillHostLoss(
  paths: NodeDirs,
  { wanted, ask, json }: HostLossOptions,
  output: Output,
): Promise<CommandResult> {
  const snapshot = await takeSnapshot(paths);
  const { config, stateDir, nodeId } = snapshot;
  const { leader, view } = statusOf(snapshot);
  if (config === null || leader === null)
    throw new QuorateError(
      "NOT_MASTER",
      "There is no master at present, so nothing can be tested.",
      "See: quorate status",
    );
  const target = findNode(config, wanted ?? String(leader));
  const { id: lost } = target;
  if (lost === nodeId)
    throw new QuorateError(
      "USAGE",
      `Node ${lost} is this host, which cannot measure its own failure.`,
      "Run this command on another host, or name another node: quorate drill --host-loss NODE",
    );
  const quorumWarning = quorumWarningWithout(config, view?.members ?? [], lost);
  if (quorumWarning !== null)
    throw new QuorateError("UNSAFE", `Nothing was done. ${quorumWarning}`, "See: quorate check");
  await nextMasterAfter(paths, String(lost));
  const seconds = CUT_S + Math.ceil((3 * config.tokenMs) / 1000);
  if (ask !== null && (await ask(warning(snapshot, config, lost, seconds))).trim() !== String(lost))
    throw new QuorateError("USAGE", "Not confirmed: nothing was done.", `Type ${lost}, or add --yes.`);

  return withSession(
    { json },
    output,
    async ({ connections, print }) => {
      const loss: Loss = { config, lost, host: await sshNameOf(connections, target), seconds, leader };
      const [shell] = await connections.connect([loss.host], process.stdin.isTTY);
      if (shell === undefined) throw new Error(`no connection to ${loss.host}`);
      const [previous = null] = storedDrills(stateDir).slice(-1);
      const monitor = new DrillMonitor(config);
      const handOver = await cutOff(paths, loss, shell, monitor);
      print(`${handOverLine(handOver)}\n`);
      const record: Drill = { at: new Date().toISOString(), seenFrom: nodeId, handOvers: [handOver] };
      const problem = storeDrill(stateDir, record);
      if (problem !== null) print(`These measurements could not be saved: ${problem}\n`);
      print(`Waiting until node ${lost} is a member again…\n`);
      const isBack = ({ view: { members } }: QuorumMessage) => members.some(({ node }) => node === lost);
      if ((await untilQuorum(paths, isBack, BACK_LIMIT_MS)) === null)
        print(`It is still not a member after ${BACK_LIMIT_MS / 1000} s. Run there: quorate status\n`);
      await shell.run(UNCUT_SCRIPT);
      const moveBackHint =
        handOver.to === leader ? "" : `To move the master role back: quorate master move ${leader}\n`;
      const result = drillResult(record, previous, monitor.finestMs);
      return { ...result, text: `${moveBackHint}${result.text}` };
    },
    "If the host was cut off, it is connected again automatically.",
  );
}

interface Loss {
  config: ClusterConfig;
  lost: NodeId;
  host: string;
  seconds: number;
  leader: NodeId;
}

async function cutOff(
  paths: NodeDirs,
  { config, lost, host, seconds, leader }: Loss,
  shell: HostShell,
  monitor: DrillMonitor,
): Promise<HandOver> {
  try {
    await monitor.begin();
    let to = leader;
    const seen = await monitor.measure(async () => {
      const noticed = untilQuorum(paths, (quorum) => isWithout(quorum, lost), seconds * 1000);
      const cut = await shell.run(cutScript(config, seconds));
      if (cut.code !== 0) throw scriptError(host, "cut it off", cut);
      const quorum = await noticed;
      if (quorum?.leader == null) throw notNoticed(lost, seconds);
      to = quorum.leader;
    });
    return { from: lost, to, isLoss: true, ...seen };
  } finally {
    monitor.stop();
  }
}

function isWithout({ leader, view }: QuorumMessage, lost: NodeId): boolean {
  return leader !== null && leader !== lost && !view.members.some(({ node }) => node === lost);
}

/** Waits for a quorum message that satisfies the predicate. Returns null on timeout. */
async function untilQuorum(
  paths: NodeDirs,
  predicate: (quorum: QuorumMessage) => boolean,
  limitMs: number,
): Promise<QuorumMessage | null> {
  return await withBus(paths, async (bus) => {
    return await new Promise((resolve) => {
      const timer = setTimeout(resolve, limitMs, null);
      bus.subscribeLocal("quorum", (message) => {
        if (!predicate(message)) return;
        clearTimeout(timer);
        resolve(message);
      });
    });
  });
}

function notNoticed(lost: NodeId, seconds: number): QuorateError {
  return new QuorateError(
    "REQUEST_TIMEOUT",
    `Node ${lost} was cut off for ${seconds} s, and no other node took over.`,
    "`quorate status` and `quorate why` say why. The host is connected again.",
  );
}

function warning({ machines }: Snapshot, config: ClusterConfig, lost: NodeId, seconds: number): string {
  const around = machines?.value ?? null;
  const lines = around === null ? [] : vmLines(around.own, around.master);
  const there = lines.filter(
    ({ node, state, unprotected }) => node === lost && state !== "stopped" && !unprotected,
  );
  const clusterMs = config.machines?.relocateAfterMs ?? 0;
  // `relocate_after` counts from the last heartbeat, and the host needs a few heartbeats to rejoin, so one token is
  // added.
  const waits = ({ relocateAfterMs = clusterMs }: VmLine) =>
    relocateAfterMs >= seconds * 1000 + config.tokenMs;
  const paused = there.filter(waits).map(({ vm }) => vm);
  const killed = there.filter((line) => !waits(line)).map(({ vm }) => vm);
  const hasDevice = config.powerDevices?.some(({ node }) => node === lost) === true;
  return [
    `Node ${lost} is cut off from the other hosts for ${seconds} s, as if it had lost its power. The others take over.`,
    ...(paused.length === 0
      ? []
      : [
          `These VMs may be unreachable or paused meanwhile, and keep their memory if the host is back in time (relocate_after): ${paused.join(", ")}.`,
        ]),
    ...(killed.length === 0
      ? []
      : [
          `These VMs are killed and started on other hosts; what is only in their memory is lost: ${killed.join(", ")}.`,
        ]),
    ...(config.watchdog === undefined ? [] : ["If its watchdog is active, it resets the host."]),
    ...(hasDevice ? ["Its power device may switch it off."] : []),
    "The host is connected again automatically, even if this command is interrupted.",
    `To continue, type the node's id (${lost}): `,
  ].join("\n");
}
