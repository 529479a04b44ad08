import { failureJson, locateNode, type NodeDirs } from "@quorate/queries";
import { EXIT_CODES, HEALTH_PORTS, QuorateError } from "@quorate/contracts";
import { DEFAULT_HEALTH_BASE, DEFAULT_RUN_DIR, readNodeFile } from "@quorate/runtime";
import { askHealthPort } from "../../health-port.ts";
import { failureText, type CommandResult } from "../../output.ts";

/**
 * Merges the metrics of this node's services into one text, because Prometheus' textfile collector accepts each
 * metric's description only once. A service that does not answer is left out, and its `quorate_up` is 0.
 */
export async function showMetrics(paths: NodeDirs): Promise<CommandResult> {
  const running = orMissing(() => readNodeFile(paths.runDir ?? DEFAULT_RUN_DIR));
  const isDown = running instanceof QuorateError;
  const node = isDown ? orMissing(() => locateNode(paths)) : running;
  const { nodeId = "", clusterName = "" } = node instanceof QuorateError ? {} : node;
  const healthBase = isDown ? null : running.healthBase;
  if (healthBase === 0) {
    const hint = "Start the node with --health-base PORT.";
    throw new QuorateError(
      "USAGE",
      "This node was started with random ports (--health-base 0), so the console's port is not known.",
      hint,
    );
  }
  const services = Object.entries(HEALTH_PORTS);
  const texts = await Promise.all(
    services.map(async ([, port]) =>
      healthBase === null ? null : metricsAt(port - DEFAULT_HEALTH_BASE + healthBase),
    ),
  );
  const up = services.map(
    ([service], index) =>
      `quorate_up{service="${service}",node="${nodeId}"} ${texts[index] === null ? 0 : 1}`,
  );
  const own = ["# HELP quorate_up 1 while the service answers", "# TYPE quorate_up gauge", ...up, ""].join(
    "\n",
  );
  const text = mergedMetrics([own, ...texts.flatMap((each) => each ?? [])], clusterName);
  if (!isDown) return { json: { text }, text };
  // Both are returned: scripts rely on the error and its exit code, and a textfile collector needs a text that replaces
  // the one from before the reboot.
  const errorText = failureText(running);
  return { json: { text, ...failureJson(running) }, text, errorText, exit: running.exitCode };
}

function orMissing<Value>(read: () => Value): Value | QuorateError {
  try {
    return read();
  } catch (error) {
    if (error instanceof QuorateError && error.exitCode === EXIT_CODES.unreachable) return error;
    throw error;
  }
}

async function metricsAt(port: number): Promise<string | null> {
  try {
    const { ok, text } = await askHealthPort(port, "/metrics");
    return ok ? text : null;
  } catch {
    return null;
  }
}

/**
 * Merges Prometheus texts: each metric's description appears once, followed by its samples with a `cluster` label
 * added.
 */
export function mergedMetrics(texts: readonly string[], cluster: string): string {
  const label = `cluster="${cluster.replaceAll(/["\\]/g, String.raw`\$&`)}"`;
  const labelled = (line: string) =>
    line.replace(
      /^(\w+)(?:\{(.*?)\})? /,
      (_, name: string, rest = "") => `${name}{${label}${rest === "" ? "" : `,${rest}`}} `,
    );
  const families = new Map<string, { description: string[]; samples: string[] }>();
  for (const text of texts) {
    let family = { description: [] as string[], samples: [] as string[] };
    for (const line of text.split("\n")) {
      const name = /^# HELP (\S+) /.exec(line)?.[1];
      if (name !== undefined) family = families.getOrInsert(name, { description: [], samples: [] });
      if (!line.startsWith("#")) family.samples.push(...(line === "" ? [] : [labelled(line)]));
      else if (!family.description.some((known) => known.slice(0, 7) === line.slice(0, 7)))
        family.description.push(line);
    }
  }
  return [...families.values()]
    .map(({ description, samples }) => `${[...description, ...samples].join("\n")}\n`)
    .join("");
}
