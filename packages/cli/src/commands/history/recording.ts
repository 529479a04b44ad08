import { snapshotOver, findNode, locateNode, openBus, type NodeDirs } from "@quorate/queries";
import { EXIT_CODES, type NodeId, QuorateError } from "@quorate/contracts";
import {
  type Bus,
  encodeTagged,
  QUORATE_VERSION,
  RECORDED_SERVICES,
  type RecordedService,
} from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import {
  type Missing,
  readRecording,
  recordingBytes,
  writeRecording,
} from "../../recording/recording-file.ts";
import { type Difference, replayService, type ServiceReplay } from "../../recording/replay.ts";

const ASK_LIMIT_MS = 5000;

/** Collects the recorded core inputs from the services of this node, or of the named nodes, into one file. */
export async function record(
  paths: NodeDirs,
  options: { out?: string | undefined; node?: readonly string[] | undefined },
): Promise<CommandResult> {
  const where = locateNode(paths);
  const bus = await openBus(where);
  try {
    const nodes = await chosenNodes(bus, where, options.node ?? []);
    const missing: Missing[] = [];
    const parts: Uint8Array[] = [];
    for (const node of nodes) {
      for (const service of RECORDED_SERVICES) {
        try {
          parts.push(await fetchRecording(bus, service, node));
        } catch (error) {
          if (!(error instanceof QuorateError)) throw error;
          missing.push({ node, service, why: error.message });
        }
      }
    }
    if (parts.length === 0) {
      throw new QuorateError(
        "BUS_UNREACHABLE",
        `No service of node ${nodes.join(", ")} answers: nothing was recorded.`,
        "`quorate status` says whether the node runs.",
      );
    }
    const recordedAt = new Date().toISOString();
    const path =
      options.out ?? `quorate-${where.clusterName}-${recordedAt.replaceAll(/[:.]/g, "-")}.recording.gz`;
    const bytes = recordingBytes({ cluster: where.clusterName, recordedAt, missing }, parts);
    writeRecording(path, bytes);
    const lines = [
      `${path}: ${parts.length} services of node ${nodes.join(", ")}, ${Math.ceil(bytes.length / 1024)} KB. Replay: quorate replay ${path}`,
      ...missing.map(({ node, service, why }) => `  missing: ${service} of node ${node}: ${why}`),
    ];
    return {
      json: { path, nodes, services: parts.length, bytes: bytes.length, missing },
      text: `${lines.join("\n")}\n`,
    };
  } finally {
    await bus.close();
  }
}

async function chosenNodes(
  bus: Bus,
  where: ReturnType<typeof locateNode>,
  wanted: readonly string[],
): Promise<NodeId[]> {
  if (wanted.length === 0) return [where.nodeId];
  const { config } = await snapshotOver(bus, where);
  if (config === null)
    throw new QuorateError("CONFIG_UNREADABLE", "This node has no configuration.", "See `quorate status`.");
  return wanted.map((name) => findNode(config, name).id);
}

async function fetchRecording(bus: Bus, service: RecordedService, node: NodeId): Promise<Uint8Array> {
  const pieces: Buffer[] = [];
  let dump: number | null = null;
  for (let part = 0, parts = 1; part < parts; part++) {
    const answer: { dump: number; parts: number; data: string } = await bus.request(
      service,
      "recording",
      node,
      { dump, part },
      ASK_LIMIT_MS,
    );
    ({ dump, parts } = answer);
    pieces.push(Buffer.from(answer.data, "base64"));
  }
  return Buffer.concat(pieces);
}

/** Replays a recording through this program's cores. The exit code is 1 if they decide differently. */
export function replay(path: string, force: boolean): CommandResult {
  const { header, services } = readRecording(path, force);
  const replays = services.map((service) => replayService(service));
  const isEqual = replays.every(({ difference }) => difference === null);
  const lines = [
    `${path}: cluster ${header.cluster}, recorded ${header.recordedAt} by version ${header.version}`,
    ...replays.flatMap(replayLines),
    ...header.missing.map(({ node, service, why }) => `node ${node} ${service}: not recorded: ${why}`),
  ];
  return {
    json: { header, services: replays, equal: isEqual },
    text: `${lines.join("\n")}\n`,
    exit: isEqual ? EXIT_CODES.ok : EXIT_CODES.error,
  };
}

function replayLines(replay: ServiceReplay): string[] {
  const { node, steps, decisions, digest, difference, thrown } = replay;
  const who = `node ${node} ${replay.service}${replay.core === undefined ? "" : ` (${replay.core})`}`;
  const what = `${steps} ${steps === 1 ? "step" : "steps"}, ${decisions} ${decisions === 1 ? "reason" : "reasons"}`;
  if (difference === null) {
    const equal = `${who}: ${what}: equal, digest ${digest.slice(0, 12)}`;
    return thrown === null ? [equal] : [equal, `  it crashed at the last step, here too: ${thrown}`];
  }
  const other =
    replay.build === QUORATE_VERSION
      ? ""
      : ` (version ${replay.build} recorded it, this is ${QUORATE_VERSION})`;
  return [`${who}: NOT EQUAL at step ${difference.step}${other}`, ...differenceLines(difference)];
}

const SHOWN_CHARACTERS = 1000;

function differenceLines({ what, place, input, expected, got }: Difference): string[] {
  const show = (value: unknown) => {
    const text = value === undefined ? "nothing" : encodeTagged(value);
    return text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}…` : text;
  };
  return [
    `  differs:  ${what}${place === "" ? "" : ` at ${place}`}`,
    `  recorded: ${show(expected)}`,
    `  replayed: ${show(got)}`,
    ...(input === null ? [] : [`  input:    ${show(input)}`]),
  ];
}
