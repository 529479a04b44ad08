/** This host's part in `quorate storage test`. It uses the same code as a real fence, on LUNs that are not listed yet. */
import { type FenceTestResult, type FenceTestStep, QuorateError, type SanPlace } from "@quorate/contracts";
import type { HostContext } from "../../tools/host-context.ts";
import { toolFailed } from "../../tools/run-tool.ts";
import { Lun, type LunContext, type LunState, noPath } from "./lun.ts";
import { keyOf } from "./reservation-keys.ts";
import { runOnSan, runOnSanOrThrow } from "./san-tool.ts";
import type { Volumes } from "./volumes.ts";

/** No real view has this name. */
const TEST_VIEW = { term: 0, number: 0 };
/** No VM has this number. */
const TEST_USER = { vm: "the test", number: -1 };
/** Ubuntu's dd, from uutils, fails direct reads and caches direct writes. Ubuntu installs GNU's under this name. */
const DD = '"$(command -v gnudd || echo dd)"';
const IO_TIMEOUT_MS = 30_000;

export async function runTestStep(
  { host, volumes, ...context }: LunContext & { readonly host: HostContext; readonly volumes: Volumes },
  scratch: SanPlace,
  step: FenceTestStep,
): Promise<FenceTestResult> {
  const luns = scratch.luns.map((wwid) => new Lun(wwid, context)).filter(({ paths }) => paths.length > 0);
  const active = luns[0]?.paths.flatMap(({ device, access }) => (access === "active" ? device : [])) ?? [];
  const devices = scratch.volume === "" ? active : [scratch.path];
  const [device] = devices;
  if (device === undefined) throw noPath(scratch.luns.join(" and "));
  const key = keyOf(context.cluster, context.node, TEST_VIEW);
  switch (step.kind) {
    case "register": {
      let sharesKey = false;
      for (const lun of luns) {
        const { keys } = await register(lun);
        if (keys.filter((each) => each === key).length < lun.paths.length) sharesKey = true;
      }
      return { sharesKey };
    }
    case "reserve":
      for (const lun of luns) await reserve(lun, context);
      return {};
    case "fence":
      for (const lun of luns) await lun.fence(TEST_VIEW, step.spared, TEST_VIEW);
      return {};
    case "clear":
      for (const lun of luns) await clear(lun, context);
      return {};
    case "attach":
      if (scratch.volume !== "") await volumes.attach(TEST_USER, [scratch]);
      return {};
    case "detach":
      await volumes.detach(TEST_USER.number);
      return {};
    case "write":
      return { ...(await write(host, devices)), standbyWithKey: await standbyWithKey(luns, context, key) };
    case "erase":
      await runOnSanOrThrow(host, writeCommand("/dev/zero", device), IO_TIMEOUT_MS);
      return {};
    default:
      return { digest: await digestOf(host, device) };
  }
}

async function register(lun: Lun): Promise<LunState> {
  lun.refuseOthers(await lun.read());
  const { problems, state } = await lun.register(TEST_VIEW, true);
  if (problems[0] !== undefined) throw problems[0];
  return state;
}

async function reserve(lun: Lun, { scsi }: LunContext): Promise<void> {
  if (!(await scsi.isPersistent((await register(lun)).device)))
    throw new QuorateError(
      "UNSAFE",
      `The array would forget the reservations of ${lun.wwid} when it loses power.`,
      "Switch on APTPL (persist through power loss) on the array.",
    );
  await lun.reserve(TEST_VIEW);
}

/** It registers first, because only a registered path may clear. */
async function clear(lun: Lun, { scsi, cluster, node }: LunContext): Promise<void> {
  if ((await lun.read()).keys.length === 0) return;
  const { device } = await register(lun);
  if (!(await scsi.clear(device, keyOf(cluster, node, TEST_VIEW))))
    throw toolFailed("sg_persist", `${device} refused to clear its reservations`);
}

/** A port on standby takes no write either way. Its key tells whether it would once it is active. */
async function standbyWithKey(luns: readonly Lun[], { scsi }: LunContext, key: string): Promise<string[]> {
  const found = [];
  for (const { device, access } of luns.flatMap(({ paths }) => paths))
    if (access === "standby" && (await scsi.hasKey(device, key))) found.push(device);
  return found;
}

/** Only a reservation conflict counts as a refusal. Any other error proves nothing about the array. */
async function write(host: HostContext, devices: readonly string[]): Promise<FenceTestResult> {
  const [written, refused] = [[] as string[], [] as string[]];
  for (const device of devices) {
    const { exitCode, errorOutput } = await runOnSan(
      host,
      writeCommand("/dev/urandom", device),
      IO_TIMEOUT_MS,
    );
    if (exitCode !== 0 && !errorOutput.includes("Invalid exchange")) throw toolFailed("dd", errorOutput);
    (exitCode === 0 ? written : refused).push(device);
  }
  return { written, refused };
}

/** The first MiB is written in several requests, so that one is likely to be in flight during the preempt. */
function writeCommand(from: string, device: string): string[] {
  const options = [
    "bs=16K",
    "count=64",
    "iflag=fullblock",
    "oflag=direct",
    "conv=nocreat,notrunc",
    "status=none",
  ];
  return ["sh", "-c", `exec ${DD} "$@"`, "dd", `if=${from}`, `of=${device}`, ...options];
}

async function digestOf(host: HostContext, device: string): Promise<string> {
  const script = `${DD} if="$1" bs=1M count=1 iflag=direct status=none | sha256sum`;
  const output = await runOnSanOrThrow(
    host,
    ["bash", "-o", "pipefail", "-c", script, "bash", device],
    IO_TIMEOUT_MS,
  );
  return output.slice(0, 64);
}
