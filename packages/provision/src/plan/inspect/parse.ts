/** Parses the output of `inspectionScript` into a host's facts. */
import {
  ConfigRefSchema,
  EvaluatorStateSchema,
  familyOf,
  FeatureInUseSchema,
  FencingNoteSchema,
} from "@quorate/contracts";
import { revisionText } from "@quorate/contracts/revision-text";
import { z } from "zod";
import type { ClusterStatus, HostFacts, Listener, NodeState, Unit, NodeFaults } from "./facts.ts";
import { InterfacesSchema, readInterfaces } from "./interfaces.ts";
import { readSshNames } from "../ssh-names.ts";

const RENEWAL_GUARANTEES = ["real-time scheduling", "protected memory", "extension thread"];

const ProblemsSchema = z.array(
  z.object({
    code: z.string(),
    message: z.string(),
    facts: z.object({ remedy: z.string().optional(), node: z.unknown().optional() }).optional(),
  }),
);

const StatusSchema = z.object({
  summary: z.string(),
  cluster: z.string(),
  node: z.object({ id: z.number() }),
  leader: z.number().nullable(),
  view: z.object({ members: z.array(z.number()) }).nullable(),
  clusterIp: z.object({ state: z.string(), gate: z.string() }),
  service: z.object({ state: z.string() }),
  peers: z.array(z.object({ config: ConfigRefSchema.nullable() })).optional(),
  machines: z
    .object({
      featuresInUse: z.array(FeatureInUseSchema).optional(),
      fencingNotes: z.array(FencingNoteSchema).optional(),
    })
    .nullish(),
  guarantees: z.array(z.object({ name: z.string(), inForce: z.boolean(), detail: z.string() })).optional(),
  degraded: ProblemsSchema,
  others: z
    .array(
      z.object({
        node: z.number(),
        answers: z.boolean(),
        problems: ProblemsSchema,
        gaps: z.array(z.object({ name: z.string(), detail: z.string() })),
      }),
    )
    .optional(),
});

/**
 * `nowMs` is the local time at which the output arrived. Returns null if the output is truncated or not from the
 * script.
 */
export function readInspection(output: string, mark: string, nowMs: number): HostFacts | null {
  const parts = new Map<string, string>();
  for (const piece of output.split(`\n${mark} `).slice(1)) {
    const [name = "", ...lines] = piece.split("\n");
    parts.set(name, lines.join("\n").trim());
  }
  if (!parts.has("end")) return null;
  const part = (name: string) => parts.get(name) ?? "";
  const system = keyValues(part("system"));
  const document = decoded(part("document"));
  const nodeEnv = Number(/^QUORATE_NODE_ID=(\d+)$/m.exec(part("node-env"))?.[1] ?? Number.NaN) || null;
  const kind = stateKind(part("state"), part("evaluator"));
  const memory: NodeState = {
    kind,
    // A node that has run writes its state file in another layout, so its id is taken from its unit's environment.
    node: kind === "used" ? nodeEnv : (evaluatorOf(part("evaluator"))?.node ?? null),
    document,
    ref: readJson(ConfigRefSchema, withoutDigestLine(part("ref"))),
  };
  return {
    hostName: part("host-name"),
    bootId: part("boot"),
    system: { name: system["PRETTY_NAME"] ?? "", family: familyOf(part("system")) },
    architecture: part("architecture"),
    packageFormat: z.enum(["deb", "rpm"]).safeParse(part("package-format")).data ?? null,
    glibcMinor: Number(/^glibc 2\.(\d+)/.exec(part("glibc"))?.[1] ?? 0),
    missing: nonEmptyLines(part("missing")),
    firewall: z.enum(["firewalld", "ufw"]).safeParse(part("firewall")).data ?? null,
    defaultDevice: / dev (\S+)/.exec(part("default-route"))?.[1] ?? null,
    clockAheadMs: Number(part("clock")) - nowMs,
    interfaces: readInterfaces(
      readJson(InterfacesSchema, part("interfaces")) ?? [],
      keyValues(part("interface-kinds")),
    ),
    listeners: part("sockets").split("\n").flatMap(readSocket),
    units: readUnits(part("units")),
    freeKb: Object.fromEntries(
      part("room")
        .split("\n")
        .slice(1)
        .map((line) => /^\s*(\d+)\s+(.*)$/.exec(line))
        .map((match) => [match?.[2] ?? "", Number(match?.[1])]),
    ),
    version: /^\d+\.\d+\S*$/.test(part("version")) ? part("version") : null,
    packages: {
      before: part("package-before") || null,
      next: part("package-next") || null,
    },
    featuresBefore: part("features-before").match(/\S+/g) ?? [],
    oldPrograms: nonEmptyLines(part("old-programs")),
    machines: nonEmptyLines(part("machines")),
    drbdModule: part("drbd-module") || null,
    lacksMapper: part("drbd-mapper") === "missing",
    // A new port listens for one forward delay and learns for another. sysfs gives that in hundredths of a second.
    stpBridges: Object.entries(keyValues(part("stp-delays"))).flatMap(([name, delay]) =>
      name === "" ? [] : { name, delayS: (2 * Number(delay)) / 100 },
    ),
    keys: part("keys") || null,
    clusterMark: part("cluster-mark") || null,
    certificates: part("certificates"),
    consoleCertificate: part("console-certificate"),
    secrets: nonEmptyLines(part("secrets")),
    hostKeys: [...part("host-keys").matchAll(/^\S*\/node-(\d+)\.key:# (\S+)/gm)].map(([, node, key = ""]) => {
      return { node: Number(node), key };
    }),
    nodeEnv,
    memory,
    nodeIds: (part("node-ids").match(/\d+/g) ?? []).map(Number),
    file: decoded(part("file")),
    hostsFile: decoded(part("hosts-file")) ?? "",
    sshNames: readSshNames(part("ssh-names")),
    claim: /\blladdr (\S+)/.exec(part("claim"))?.[1] ?? null,
    status: readStatus(part("status")),
  };
}

/**
 * Determines whether the node has ever run. Only `quorate init` leaves a state without a boot id. Anything else counts
 * as used, because a node must never forget its votes.
 */
function stateKind(listing: string, evaluator: string): NodeState["kind"] {
  const files = listing.split("\n").filter((name) => name !== "");
  if (files.length === 0) return "none";
  // An interrupted `init` may leave only the configuration, or a temporary file that was not renamed yet.
  if (files.some((name) => !/^(config|evaluator\.json|\.evaluator\.json\..*\.tmp)$/.test(name)))
    return "used";
  if (!files.includes("evaluator.json")) return "fresh";
  const state = evaluatorOf(evaluator);
  return state?.bootId === null && state.term === 0 ? "fresh" : "used";
}

function evaluatorOf(text: string) {
  return readJson(EvaluatorStateSchema, withoutDigestLine(text));
}

/** Strips the first line of a state file, which holds the digest of the rest. */
function withoutDigestLine(text: string): string {
  return text.slice(text.indexOf("\n") + 1);
}

function readStatus(text: string): ClusterStatus | null {
  const status = readJson(StatusSchema, text);
  if (status === null) return null;
  return {
    summary: status.summary,
    cluster: status.cluster,
    node: status.node.id,
    leader: status.leader,
    members: status.view?.members ?? [],
    holdsAddress: status.clusterIp.state === "present" && status.clusterIp.gate === "open",
    service: status.service.state,
    heard: (status.peers ?? []).flatMap(({ config }) => config ?? []),
    featuresInUse: status.machines?.featuresInUse ?? [],
    fencingNotes: status.machines?.fencingNotes ?? [],
    ...faultsOf(
      status.degraded,
      (status.guarantees ?? []).filter(({ inForce }) => !inForce),
    ),
    ...(status.others && {
      others: status.others.map(({ problems, gaps, ...other }) => ({
        ...other,
        ...faultsOf(problems, gaps),
      })),
    }),
  };
}

function faultsOf(
  problems: z.infer<typeof ProblemsSchema>,
  gaps: readonly { name: string; detail: string }[],
): NodeFaults {
  const gapOf = (guarantee: string) => gaps.find(({ name }) => name === guarantee)?.detail;
  return {
    startGuardGap: gapOf("start guard"),
    migrationGap: gapOf("live migration"),
    snapshotGap: gapOf("snapshots"),
    renewalGaps: gaps.filter(({ name }) => RENEWAL_GUARANTEES.includes(name)),
    degraded: problems.map(({ code, message, facts }) => {
      const about = typeof facts?.node === "number" ? { node: facts.node } : {};
      return { code, message, remedy: facts?.remedy ?? null, ...about };
    }),
  };
}

function nonEmptyLines(text: string): string[] {
  return text.split("\n").filter((line) => line !== "");
}

function readSocket(line: string): Listener[] {
  const [, protocol, address = "", port, program] =
    /^(tcp|udp)\s+\S+\s+\d+\s+\d+\s+(\S+):(\d+)\s+\S+\s*(?:users:\(\("([^"]*)")?/.exec(line) ?? [];
  if (protocol !== "tcp" && protocol !== "udp") return [];
  return [
    {
      protocol,
      address: address.replace(/%.*$/, "").replace(/^\[(.*)\]$/, "$1"),
      port: Number(port),
      program: program ?? null,
    },
  ];
}

function readUnits(text: string): Record<string, Unit> {
  return Object.fromEntries(
    text.split("\n\n").map((block) => {
      const values = keyValues(block);
      const unit: Unit = {
        isThere: values["LoadState"] === "loaded",
        isActive: ["active", "activating", "reloading"].includes(values["ActiveState"] ?? ""),
        isEnabled: (values["UnitFileState"] ?? "").startsWith("enabled"),
      };
      return [(values["Id"] ?? "").replace(/\.service$/, ""), unit];
    }),
  );
}

function keyValues(text: string): Record<string, string> {
  return Object.fromEntries(
    text.split("\n").map((line) => {
      const at = line.indexOf("=");
      return [line.slice(0, at), line.slice(at + 1).replace(/^"(.*)"$/, "$1")];
    }),
  );
}

function decoded(text: string): string | null {
  return text === "" ? null : revisionText(Buffer.from(text, "base64"));
}

export function readJson<Schema extends z.ZodType>(schema: Schema, text: string): z.infer<Schema> | null {
  try {
    return schema.safeParse(JSON.parse(text)).data ?? null;
  } catch {
    return null;
  }
}
