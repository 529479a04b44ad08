import { drainLeftMs, type NodeId, QuorateError, WWID } from "@quorate/contracts";
import { addLuns } from "@quorate/corosync-conf";
import { ASK_LIMIT_MS, findNode, type NodeDirs, parseConfiguration } from "@quorate/queries";
import type { Bus } from "@quorate/runtime";
import type { CommandResult } from "../../output.ts";
import type { Prompt } from "../../prompt.ts";
import { propose, withBus } from "../config/change.ts";
import { findingLines, sharedKeyFindings } from "./test-findings.ts";
import { planTest, type SurveyedHost, type TestPlan, userText } from "./test-plan.ts";
import { proveFence, type RunStep } from "./test-proof.ts";

const SERVICE = "failover-actuator";
const SURVEY_LIMIT_MS = 60_000;
/** A preempt and a LUN reset may each take a minute. */
const STEP_LIMIT_MS = 180_000;

export interface StorageTestOptions {
  readonly storage: string;
  readonly scratch: string;
  readonly preempt: string | undefined;
  /** Null with `--yes`. */
  readonly ask: Prompt | null;
  /** Shows what is about to happen, if nobody is asked. */
  tell(text: string): void;
}

/** Proves that the array fences a host, and then lists the storage's LUNs in the configuration. */
export async function testStorage(paths: NodeDirs, options: StorageTestOptions): Promise<CommandResult> {
  const { plan, proof } = await withBus(paths, async (bus, { nodeId }) => {
    const shown = await makePlan(bus, nodeId, options);
    const text = planText(shown);
    if (options.ask === null) options.tell(text);
    else if ((await options.ask(`${text}Type yes to begin: `)).trim() !== "yes")
      throw new QuorateError("USAGE", "Not confirmed: nothing was done.", "Type yes, or add --yes.");
    // A VM may have started while the question was open.
    const current =
      options.ask === null
        ? shown
        : await makePlan(bus, nodeId, { ...options, preempt: String(shown.victim) });
    const run: RunStep = async (node, step) =>
      (
        await bus.request(
          SERVICE,
          "storage-test-step",
          node,
          { scratch: current.scratch, step },
          STEP_LIMIT_MS,
        )
      ).result;
    return { plan: current, proof: await proveFence(current, run) };
  });
  const { luns, own, victim, others, localVms, scratch } = plan;
  const { sharingKeys, ...measured } = proof;
  const shared = sharedKeyFindings(sharingKeys, luns);
  const message = `Reservations fence ${luns.join(" and ")} from now on.`;
  const committed = await propose(paths, { code: "operator_storage_test", message }, ({ document, text }) => {
    const listed = parseConfiguration(text, "running.conf").config.machines?.luns ?? [];
    return addLuns(
      document,
      luns.filter((lun) => !listed.includes(lun)),
    );
  });
  return {
    json: {
      ...(committed.json as object),
      luns,
      scratch: scratch.path,
      preempted: victim,
      ...measured,
      others,
      localVms,
      findings: [...plan.findings, ...shared],
    },
    text: [
      `Passed: node ${own} fenced node ${victim} in ${proof.fenceMs} ms. The array then refused its writes through ${proof.refusedPaths.join(", ")}, and none landed late.\n`,
      ...findingLines([...plan.findings.filter(({ isWarning }) => isWarning), ...shared], luns).map(
        (line) => `${line}\n`,
      ),
      committed.text,
      "Reservations fence a managed VM there from its next start. See which VMs fail over: quorate vm list\n",
      ...localVmLines(localVms).map((line) => `${line}\n`),
    ].join(""),
  };
}

async function makePlan(bus: Bus, own: NodeId, { storage, scratch: device, preempt }: StorageTestOptions) {
  const { text } = await bus.request("config-distributor", "status", own, {}, ASK_LIMIT_MS);
  const { config } = parseConfiguration(text, "running.conf");
  if (config.machines === undefined)
    throw new QuorateError(
      "MACHINES_OFF",
      "This cluster manages no VMs.",
      "Add the section machines to the configuration.",
    );
  const victim = preempt === undefined ? null : findNode(config, preempt).id;
  const find = async (name: string, mustBeActive: boolean) =>
    (await bus.request(SERVICE, "storage-find", own, { name, mustBeActive }, SURVEY_LIMIT_MS)).place;
  const named = storage.split("+");
  const luns = named.every((each) => WWID.test(each)) ? named : (await find(storage, false)).luns;
  const scratch = await find(device, true);
  const body = { luns: [...new Set([...luns, ...scratch.luns])], scratch };
  const hosts = await Promise.all(
    config.nodes.map(async (node): Promise<SurveyedHost> => {
      const { survey } = await bus
        .request(SERVICE, "storage-survey", node.id, body, SURVEY_LIMIT_MS)
        .catch((error: unknown) => refuseUnsurveyed(node.id, error));
      return { ...survey, node: node.id, isDrained: drainLeftMs(node, Date.now()) > 0 };
    }),
  );
  return planTest({ own, luns, scratch, victim, listed: config.machines.luns ?? [] }, hosts);
}

function refuseUnsurveyed(node: NodeId, error: unknown): never {
  if (!(error instanceof QuorateError)) throw error;
  throw new QuorateError(
    error.code,
    `Node ${node} did not say how it uses the LUNs, so nothing was changed. ${error.message}`,
    `Every host must be up, and run this version. ${error.hint}`,
  );
}

function planText({ own, victim, scratch, luns, others, localVms, findings }: TestPlan): string {
  const lines = [
    "What the array and multipath report, and what it means for a failover:",
    ...findingLines(findings, luns),
    `The test overwrites the first MiB of ${scratch.path}, and reserves ${scratch.luns.join(" and ")} while it runs.`,
    `Node ${own} preempts node ${victim} there and resets the LUN, which stalls its I/O${findings.some(({ setting, isWarning }) => setting === "tas" && isWarning) ? "" : " for a moment"}.`,
    `If the test passes, Quorate keeps ${luns.join(" and ")} reserved:`,
    "  Computers outside the cluster can no longer write to it. Quorate cannot see them; check the array's mapping.",
    others.length === 0
      ? "  No unmanaged VM or mounted file system on the hosts uses it."
      : "  These get write errors whenever their host is fenced, or is not yet a member after a boot:",
    ...others.map((user) => `    ${userText(user)}`),
    ...localVmLines(localVms).map((line) => `  ${line}`),
  ];
  return lines.map((line) => `${line}\n`).join("");
}

function localVmLines(vms: readonly string[]): string[] {
  if (vms.length === 0) return [];
  return [
    `The disks of ${vms.join(", ")} count as local. These VMs do not fail over, and get write errors whenever their host is fenced or has a new path.`,
    "If one was defined before Quorate recognised the SAN, define it again and restart it: quorate vm dumpxml VM > vm.xml; quorate vm define vm.xml",
  ];
}
