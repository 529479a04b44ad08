// Run by `leaseRound`. It opens one VM's gate for one lease, prints the lease's end, and stops itself (SIGSTOP).
// Arguments: network namespace, lease and permit in microseconds.
import { createRealVmGate } from "../../src/vm-gate/real-vm-gate.ts";
import { monotonicNowUs } from "../../src/tools/host-context.ts";
import { ALPHA, STORAGE } from "./vm-gate-world.ts";

const [namespace = "", leaseUs = "", permitUs = ""] = process.argv.slice(2);
const context = { nowUs: monotonicNowUs, commandPrefix: ["nsenter", `--net=/run/netns/${namespace}`] };
const gate = createRealVmGate(context, { answerTimeoutMs: 2_000 });
await gate.load([ALPHA], STORAGE);
const leaseEndUs = monotonicNowUs() + Number(leaseUs);
const open = [{ vm: ALPHA.vm, network: true, storage: true }];
const { outcome } = await gate.renew({ open, leaseEndUs, permitUs: Number(permitUs) });
process.stdout.write(`${outcome} ${leaseEndUs}\n`, () => process.kill(process.pid, "SIGSTOP"));
