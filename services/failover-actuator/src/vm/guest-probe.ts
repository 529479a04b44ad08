/** Probes a guest once, from its host. */
import { connect } from "node:net";
import { type Probe, QuorateError } from "@quorate/contracts";
import type { VmOutcome, VmStep } from "@quorate/core-vm";
import type { Hypervisor } from "@quorate/host";
import type { VmStorage } from "./storage/vm-storage.ts";

type ProbeResult = Omit<VmOutcome & { kind: "probed" }, "kind">;

const PROBE_TIMEOUT_MS = 5000;
const STALLED = "its storage keeps requests for its disk waiting";

const SOCKET_ERRORS: Readonly<Record<string, string>> = {
  ABORT_ERR: `no answer within ${PROBE_TIMEOUT_MS / 1000} s`,
  ECONNREFUSED: "the connection was refused",
  ECONNRESET: "the connection was reset",
  EHOSTUNREACH: "its address does not answer",
};
/** The probe has not left this host. */
const HOST_ERRORS: Readonly<Record<string, string>> = {
  ENETUNREACH: "its host has no route to that address",
  EADDRNOTAVAIL: "its host has no address to connect from",
  EPERM: "its host's firewall blocks the probe",
  EMFILE: "Quorate has too many open files",
  ENOTFOUND: "its host cannot resolve that name",
  EAI_AGAIN: "its host cannot resolve that name",
};

export async function probeGuest(
  { vm, probe, checksBackup }: VmStep & { kind: "probe-guest" },
  hypervisor: Pick<Hypervisor, "pingAgent" | "signOfBackup">,
  storage: Pick<VmStorage, "isStalled">,
): Promise<VmOutcome> {
  const result: ProbeResult =
    probe.kind === "agent" ? { failure: await hypervisor.pingAgent(vm) } : await probeNetwork(probe);
  if (result.failure === null || result.exemption !== undefined || !checksBackup)
    return { kind: "probed", ...result };
  const stall = storage.isStalled(vm).then((isStalled) => (isStalled ? STALLED : null));
  const exemption =
    (await stall.catch(unanswered("its host cannot tell whether its storage answers it"))) ??
    (await hypervisor
      .signOfBackup(vm)
      .catch(unanswered("libvirt does not tell whether it is being backed up")));
  return { kind: "probed", ...result, exemption: exemption ?? undefined };
}

function unanswered(exemption: string): (error: unknown) => string {
  return (error) => {
    if (!(error instanceof QuorateError)) throw error;
    return exemption;
  };
}

export async function probeNetwork(
  probe: Exclude<Probe, { kind: "agent" }>,
  signal = AbortSignal.timeout(PROBE_TIMEOUT_MS),
): Promise<ProbeResult> {
  const connection = { isMade: false };
  try {
    if (probe.kind === "tcp") return { failure: await connectOnce(probe, signal) };
    const status = await httpStatus(new URL(probe.url), signal, () => (connection.isMade = true));
    return { failure: status >= 200 && status < 400 ? null : `it answers with status ${status}` };
  } catch (error) {
    // The message may hold a port or a time that changes with each attempt, so the code is preferred.
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === undefined) return { failure: message };
    const ofHost = HOST_ERRORS[code];
    if (ofHost !== undefined)
      return { failure: ofHost, exemption: "the fault is on its host", isUnreachable: true };
    const failure = SOCKET_ERRORS[code] ?? `the connection failed with ${code}`;
    return { failure, isUnreachable: !connection.isMade && code !== "ECONNREFUSED" };
  }
}

function connectOnce({ host, port }: { host: string; port: number }, signal: AbortSignal): Promise<null> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, signal }, () => {
      socket.destroy();
      resolve(null);
    });
    socket.on("error", reject);
  });
}

/** The body is not read, and a redirect is not followed, so a guest can neither flood its host nor send it elsewhere. */
async function httpStatus(url: URL, signal: AbortSignal, connected: () => void): Promise<number> {
  const { get } = url.protocol === "https:" ? await import("node:https") : await import("node:http");
  // The probe sends nothing secret, and an expired certificate is no reason to restart a VM.
  const options = {
    agent: false,
    signal,
    rejectUnauthorized: false,
    headers: { "user-agent": "quorate-probe" },
  };
  return new Promise((resolve, reject) => {
    const request = get(url, options, (response) => {
      request.destroy();
      resolve(response.statusCode ?? 0);
    });
    request.on("socket", (socket) => socket.once("connect", connected));
    request.on("error", reject);
    // A response that switches protocols closes the request without any other event.
    request.on("close", () => reject(new Error("the connection was closed without an answer")));
  });
}
