/** Decides from the hosts' surveys whether `quorate storage test` may run, and which host it preempts. */
import { type NodeId, QuorateError, type SanPlace, type SanSurvey } from "@quorate/contracts";
import { type Finding, findingsOf } from "./test-findings.ts";

export interface SurveyedHost extends SanSurvey {
  readonly node: NodeId;
  readonly isDrained: boolean;
}

export interface TestRequest {
  /** The host on which the command runs. It preempts the other one. */
  readonly own: NodeId;
  readonly luns: readonly string[];
  readonly scratch: SanPlace;
  /** The LUNs that the configuration lists already. */
  readonly listed: readonly string[];
  readonly victim: NodeId | null;
}

export interface TestPlan extends TestRequest {
  readonly victim: NodeId;
  /** The hosts that are connected to the scratch device's LUNs, and register with them during the test. */
  readonly registrants: readonly NodeId[];
  /** The users of the LUNs that Quorate does not manage. */
  readonly others: readonly (SanSurvey["users"][number] & { readonly node: NodeId })[];
  /** The managed VMs on the LUNs that reservations will not fence, because their disks count as local. */
  readonly localVms: readonly string[];
  readonly findings: readonly Finding[];
}

/** Throws QuorateError if the test could harm something, or would prove nothing. */
export function planTest(request: TestRequest, hosts: readonly SurveyedHost[]): TestPlan {
  refuseUnfitLuns(request, hosts);
  refuseUsedScratch(request, hosts);
  const { luns, scratch } = request;
  const users = hosts
    .flatMap((host) => host.users.map((user) => ({ ...user, node: host.node })))
    .filter((user) => user.luns.some((lun) => [...luns, ...scratch.luns].includes(lun)));
  return {
    ...request,
    victim: chooseVictim(request, hosts),
    registrants: hosts.filter((host) => scratch.luns.some((lun) => sees(host, lun))).map(({ node }) => node),
    others: users.filter(({ kind }) => kind === "unmanaged-vm" || kind === "mount"),
    localVms: [...new Set(users.flatMap(({ kind, name }) => (kind === "local-vm" ? name : [])))],
    findings: findingsOf(luns, hosts),
  };
}

function refuseUnfitLuns({ own, luns, scratch }: TestRequest, hosts: readonly SurveyedHost[]): void {
  for (const { node, luns: seen } of hosts) {
    for (const { wwid, downPaths, foreign, behaviour } of seen) {
      if (foreign !== null) throw refusal(foreign, "Then run the test again.");
      if (downPaths.length > 0)
        throw refusal(
          `On node ${node} the path ${downPaths.join(", ")} to ${wwid} is down.`,
          "Repair it first: every path must be tested.",
        );
      if (behaviour?.activePaths.length === 0)
        throw refusal(
          `On node ${node} all paths to ${wwid} lead to ports that are on standby or unavailable.`,
          "Connect the host to the array's active controller too. See: multipath -ll",
        );
    }
  }
  const portsOf = (wwid: string) =>
    hosts.find(({ node }) => node === own)?.luns.find((lun) => lun.wwid === wwid)?.ports ?? [];
  const tested = scratch.luns.flatMap(portsOf);
  for (const lun of luns) {
    if (portsOf(lun).length === 0)
      throw refusal(`Node ${own} is not connected to the LUN ${lun}.`, "Run the command on a host that is.");
    if (!portsOf(lun).some((port) => tested.includes(port)))
      throw refusal(
        `${scratch.path} is on another array (${tested.join(", ")}) than ${lun} (${portsOf(lun).join(", ")}).`,
        "Use a scratch LUN on the same array.",
      );
  }
}

function refuseUsedScratch({ scratch, listed }: TestRequest, hosts: readonly SurveyedHost[]): void {
  const another = "Use an empty LUN or logical volume, whose first MiB may be overwritten.";
  if (scratch.partition !== "") throw refusal(`${scratch.path} is a partition.`, another);
  const reserved = scratch.luns.find((lun) => listed.includes(lun));
  if (reserved !== undefined)
    throw refusal(
      `${scratch.path} is on ${reserved}, which reservations fence already.`,
      "Use a scratch LUN that machines.lun does not list.",
    );
  for (const { node, users, scratchContent } of hosts) {
    const user = users.find(({ usesScratch }) => usesScratch);
    if (user !== undefined)
      throw refusal(`${scratch.path} is used by ${userText({ ...user, node })}.`, another);
    if (scratchContent.length > 0)
      throw refusal(`${scratch.path} holds data (${scratchContent.join(", ")}).`, another);
  }
}

/** A host that is preempted loses the whole LUN, and so everything else that it has there. */
function chooseVictim({ own, scratch, victim }: TestRequest, hosts: readonly SurveyedHost[]): NodeId {
  const connected = hosts.filter(
    (host) =>
      host.node !== own &&
      (victim ?? host.node) === host.node &&
      scratch.luns.every((lun) => sees(host, lun)),
  );
  const [first] = connected;
  if (first === undefined)
    throw refusal(
      victim === null
        ? `No other host is connected to ${scratch.path}.`
        : `Node ${victim} is not another host that is connected to ${scratch.path}.`,
      "The test needs two hosts. Map the LUN to both, and log in.",
    );
  if (scratch.volume === "") return first.node;
  const busy = ({ users }: SurveyedHost) =>
    users.find(({ isActive, luns }) => isActive && luns.some((lun) => scratch.luns.includes(lun)));
  const drained = connected.filter(({ isDrained }) => isDrained);
  const idle = drained.find((host) => busy(host) === undefined);
  if (idle !== undefined) return idle.node;
  for (const host of drained) {
    const user = busy(host);
    if (user !== undefined)
      throw refusal(
        `The test would fail the writes of ${userText({ ...user, node: host.node })}.`,
        "Stop or move it first, or use a scratch LUN.",
      );
  }
  throw refusal(
    "With a scratch volume the test takes the whole volume group from another host, which must be drained.",
    `Use a scratch LUN, or first: quorate node drain ${first.node}`,
  );
}

export function userText({
  kind,
  name,
  node,
}: Pick<TestPlan["others"][number], "kind" | "name" | "node">): string {
  if (kind === "vm" || kind === "local-vm") return `the VM ${name}`;
  return `the ${kind === "mount" ? "file system" : "unmanaged VM"} ${name} on node ${node}`;
}

function sees({ luns }: SurveyedHost, wwid: string): boolean {
  return luns.some((lun) => lun.wwid === wwid);
}

function refusal(message: string, hint: string): QuorateError {
  return new QuorateError("UNSAFE", `${message} Nothing was changed.`, hint);
}
