/** The witness commands: both sides of its invitation, running it, and removing it from the cluster. */
import { execFile } from "node:child_process";
import {
  closeSync,
  existsSync,
  fsyncSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { findNode, parseConfiguration, takeSnapshot } from "@quorate/queries";
import {
  type ClusterConfig,
  EXIT_CODES,
  haveOwnKeys,
  QuorateError,
  quorumOf,
  type WitnessConfig,
} from "@quorate/contracts";
import { poll } from "@quorate/contracts/jobs";
import { setWitness, witnessText } from "@quorate/corosync-conf";
import { makeHostKey, writeStateFileSync } from "@quorate/runtime";
import {
  createInvitation,
  InviterMessageSchema,
  readMessages,
  send,
  readTicket,
  type Ticket,
} from "@quorate/provision";
import { failureText, type Output, type CommandResult } from "../../output.ts";
import { nodeSettings, serviceDirectory } from "@quorate/supervisor";
import { propose, withBus } from "../config/change.ts";
import { connected } from "./join.ts";

export const WITNESS_DIR = "/var/lib/quorate-witness";
export const WITNESS_PORT = 5409;

const VALID_MS = 15 * 60_000;
const VOTE_LIMIT_MS = 30_000;
const POLL_MS = 250;

export interface InviteWitnessOptions {
  port: number;
}

/** Runs on a host: waits for the witness to connect, and adds it to the configuration. */
export async function inviteWitness({ port }: InviteWitnessOptions, output: Output): Promise<CommandResult> {
  const { config, nodeId } = await takeSnapshot({});
  if (config === null)
    throw new QuorateError("STATE_MISSING", "This host has no configuration.", "See: quorate status");
  refuseWitness(config);
  const [address = ""] = findNode(config, String(nodeId)).addresses;
  const { ticket, invitee: connecting } = await createInvitation(address, port, VALID_MS, "witness");
  output.writeError(
    `On the witness, as root, with Quorate installed:\n\n  quorate witness join ${ticket}\n\nIt works once, within 15 minutes, while this command waits. Ctrl-C withdraws it.\n`,
  );
  const invitee = await connecting;
  try {
    const {
      key,
      port: witnessPort,
      address: givenAddress,
    } = invitee.witness ?? { key: "", port: 0, address: null };
    const witness: WitnessConfig = {
      id: config.witness?.id ?? Math.max(...config.nodes.map(({ id }) => id)) + 1,
      address: givenAddress ?? invitee.name.replace(/^::ffff:/, ""),
      port: witnessPort,
      key,
    };
    const message = `The operator made ${witness.address} the cluster's witness.`;
    await propose({}, { code: "operator_witness", message }, ({ document }) => setWitness(document, witness));
    const state = await withBus({}, async (bus) => {
      const { stored, text } = await bus.request("config-distributor", "status", nodeId, {}, 1000);
      return {
        node: witness.id,
        ref: stored,
        text: witnessText(parseConfiguration(text, "running.conf").config),
      };
    });
    invitee.sendState(state);
    const result = await untilItVotes(witness, config);
    await invitee.end(result.text, result.exit === undefined);
    return result;
  } catch (error) {
    await invitee.end(
      error instanceof QuorateError
        ? failureText(error)
        : "It failed on the inviting host; see the error there.\n",
      false,
    );
    throw error;
  }
}

/** Throws QuorateError UNSAFE if the hosts still share a common key, or if one more vote would not help. */
function refuseWitness({ nodes, witness }: ClusterConfig): void {
  if (!haveOwnKeys(nodes))
    throw new QuorateError(
      "UNSAFE",
      "The hosts use one common key, which a witness must not get.",
      "First give each host its own key: quorate keys rotate",
    );
  const votes = nodes.reduce((sum, node) => sum + node.votes, 0);
  if (witness === undefined && quorumOf(votes + 1) > quorumOf(votes))
    throw new QuorateError(
      "UNSAFE",
      `The hosts have ${votes} votes, which is an odd number: one more vote would not help against any further failure.`,
      "A witness helps clusters of two or four hosts. This one needs none.",
    );
}

async function untilItVotes(witness: WitnessConfig, before: ClusterConfig): Promise<CommandResult> {
  const witnessVotes = 1;
  const votes = before.nodes.reduce((sum, node) => sum + node.votes, witnessVotes);
  const where = `${witness.address}, UDP port ${witness.port}`;
  const isMember = () =>
    withBus({}, async (bus, { nodeId }) => {
      const { quorum } = await bus.request("quorum-evaluator", "status", nodeId, {}, 1000);
      return quorum.view.members.some(({ node }) => node === witness.id);
    }).catch(() => false);
  if (await poll(isMember, { everyMs: POLL_MS, limitMs: VOTE_LIMIT_MS })) {
    const text = `The witness votes (${where}). ${votes} votes in all, ${quorumOf(votes)} needed.\n`;
    return { json: { witness, votes: true }, text };
  }
  const text = `The witness is configured, but does not answer yet (${where}).\nCheck there that it runs and what it logs (systemctl status quorate-witness; without systemd: quorate witness run), and that no firewall blocks that port. It votes as soon as it answers.\n`;
  return { json: { witness, votes: false }, text, exit: EXIT_CODES.error };
}

export interface JoinWitnessOptions {
  stateDir: string;
  port: number;
  /** The address at which the hosts reach the witness, if that is not the source address of its connection. */
  address?: string;
}

/** Runs on the witness's computer. It needs no privileges except write access to the state directory. */
export async function joinAsWitness(
  text: string,
  options: JoinWitnessOptions,
  output: Output,
): Promise<CommandResult> {
  const ticket = readTicket(text);
  mkdirSync(options.stateDir, { recursive: true, mode: 0o700 });
  // A running witness ignores hidden directories, so it never reads one that is incomplete.
  const staging = mkdtempSync(join(options.stateDir, ".joining-"));
  try {
    return await acceptInvitation(ticket, staging, options, output);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

async function acceptInvitation(
  ticket: Ticket,
  staging: string,
  { stateDir, port, address }: JoinWitnessOptions,
  output: Output,
): Promise<CommandResult> {
  // The cluster assigns the node id later.
  const own = makeHostKey(staging, 1);
  const socket = await connected(ticket);
  const witness = { key: own.name, port, address: address ?? null };
  send(socket, { secret: ticket.secret.toString("base64url"), witness });
  for await (const line of readMessages(socket, InviterMessageSchema)) {
    if ("say" in line) output.write(line.say);
    else if ("note" in line) {
      renameSync(join(staging, "node-1.key"), join(staging, `node-${line.note.node}.key`));
      writeStateFileSync(join(staging, "witness.state"), line.note);
      publish(staging, stateDir, ticket.fingerprint.toString("hex"));
      await startUnit(stateDir);
    } else if ("end" in line) {
      const exit = line.isWell ? EXIT_CODES.ok : EXIT_CODES.error;
      return { json: { joined: line.isWell, message: line.end.trim() }, text: line.end, exit };
    }
  }
  throw new QuorateError(
    "HOST_UNREACHABLE",
    `${ticket.address} closed the connection: the invitation was used, has expired, or is for a host.`,
    "Make a new one on a host of the cluster: quorate invite --witness",
  );
}

/**
 * Gives the witness's state for one cluster to the owner of the state directory, and moves it into place. systemd changes the
 * ownership of a `StateDirectory`'s contents only if that directory itself has the wrong owner, which is at the unit's
 * first start.
 */
function publish(staging: string, stateDir: string, name: string): void {
  if (process.getuid?.() === 0) {
    const { uid, gid } = statSync(stateDir);
    for (const file of readdirSync(staging)) lchownSync(join(staging, file), uid, gid);
    lchownSync(staging, uid, gid);
  }
  renameSync(staging, join(stateDir, name));
  const directory = openSync(stateDir, "r");
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}

/**
 * Starts the package's systemd unit. A running witness is not restarted: it finds the new directory, and other clusters
 * may need its vote.
 */
async function startUnit(stateDir: string): Promise<void> {
  const isService = process.getuid?.() === 0 && stateDir === WITNESS_DIR && existsSync("/run/systemd/system");
  if (!isService || !existsSync("/usr/lib/systemd/system/quorate-witness.service")) return;
  await promisify(execFile)("systemctl", ["enable", "--quiet", "--now", "quorate-witness"]);
}

export interface RunWitnessOptions {
  stateDir: string;
  port: number;
  listen?: string;
}

/** Replaces this process with the witness, a small program that does not load the command line's code. */
export function runWitness({ stateDir, port, listen }: RunWitnessOptions): never {
  const directory = serviceDirectory("membership");
  const built = join(directory, "dist", "witness.js");
  const entry = existsSync(built) ? built : join(directory, "src", "witness", "main.ts");
  const where = listen === undefined ? [] : ["--address", listen];
  // The witness computes little, so it takes the settings that save the most memory.
  const { flags, environment } = nodeSettings({ urgent: false });
  const args = [process.execPath, ...flags, entry, "--state-dir", stateDir, "--port", String(port), ...where];
  process.execve?.(process.execPath, args, { ...process.env, ...environment, UV_THREADPOOL_SIZE: "1" });
  throw new QuorateError(
    "TOOL_MISSING",
    "The witness cannot be started from here: this version of Node.js cannot do that.",
    `Start it yourself: ${args.join(" ")}`,
  );
}

/** Removes the witness, whose vote ends at once. The state on its computer can then be deleted. */
export async function removeWitness(): Promise<CommandResult> {
  const message = "The operator removed the witness.";
  return propose({}, { code: "operator_witness", message }, ({ document, text }) => {
    if (parseConfiguration(text, "running.conf").config.witness !== undefined)
      return setWitness(document, null);
    throw new QuorateError(
      "NOTHING_KNOWN",
      "The cluster has no witness.",
      "To add one: quorate invite --witness",
    );
  });
}
