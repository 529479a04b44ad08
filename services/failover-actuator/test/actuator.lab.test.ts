import { existsSync, readFileSync, symlinkSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeAll, describe, expect, it } from "vitest";
import { bundleActuator, LabHost, monotonicUs, PORT, VIP } from "./lab-host.ts";

const TIMEOUT_MS = 60_000;
/** With this token, a lease outlasts a restart of the actuator on a slow computer too. */
const LONG_TOKEN_MS = 20_000;
const SERVER = `require('http').createServer((q,a)=>a.end('node '+process.env.QUORATE_NODE_ID)).listen(${PORT},'0.0.0.0')`;
const SERVICE = `managed_service {\n  command: exec ${process.execPath} -e "${SERVER}"\n}`;

let bundle = "";
let lab: LabHost;

beforeAll(() => {
  bundle = bundleActuator();
});
afterEach(() => lab.down());

async function master(name: string, more = "", tokenMs?: number): Promise<LabHost> {
  lab = new LabHost(name, bundle, tokenMs);
  await lab.up(more);
  await lab.startProber();
  lab.grant();
  // The gate may open before the address is added, so the report must show both.
  await lab.until(
    "the address is open",
    () => lab.report?.gate === "open" && lab.report.address === "present",
  );
  await lab.until("the client hears it", () => lab.answersUs.length > 0);
  return lab;
}

function wait(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

describe("the actuator on a real kernel", () => {
  it(
    "takes the address, answers ARP and stays open while renewed; falls silent within the lease",
    async () => {
      await master("a");
      const openedUs = monotonicUs();
      await lab.until(
        "it answers after the first lease",
        () => (lab.answersUs.at(-1) ?? 0) > openedUs + 1_500_000,
      );
      expect(lab.answersArp()).toBe(true);
      expect(existsSync(join(lab.runDir, "service.lock"))).toBe(true);

      lab.order({ kind: "silence" });
      await lab.until("the address is gone", () => lab.report?.address === "absent");
      const lastUs = lab.answersUs.at(-1) ?? 0;
      expect(lastUs - lab.lastGrantUs).toBeLessThan(900_000 + lab.latenessUs(lastUs - 1_000_000));
      expect(lab.answersArp()).toBe(false);
      await lab.until("the lock is gone", () => !existsSync(join(lab.runDir, "service.lock")));
    },
    TIMEOUT_MS,
  );

  it(
    "answers every ping over SIGKILL and a restart",
    async () => {
      await master("b", "", LONG_TOKEN_MS);
      const first = lab.answeredPings.length;
      await lab.endActuator("SIGKILL");
      await lab.untilAnswers(100);
      const startedUs = monotonicUs();
      lab.startActuator();
      await lab.until("it is back", () => lab.report?.gate === "open" && lab.report.stampUs > startedUs);
      await lab.untilAnswers(200);
      const pings = lab.answeredPings.slice(first);
      const afterLoss = pings.filter((ping, index) => index > 0 && ping !== (pings[index - 1] ?? 0) + 1);
      expect(afterLoss).toEqual([]);
    },
    TIMEOUT_MS,
  );

  it(
    "reloads a flushed ruleset and restores a deleted address",
    async () => {
      await master("c");
      lab.inHost("nft", "flush", "ruleset");
      await lab.until("the tables are back", () => lab.inHost("nft", "list", "tables").includes("quorate"));
      await lab.until("it is told", () => lab.logs.some((line) => line.includes("TABLES_LOST")));
      const openings = () => lab.logs.filter((line) => line.includes("gate_opened")).length;
      await lab.until("the gate is open again", () => openings() === 2 && lab.report?.gate === "open");
      lab.inHost("ip", "addr", "del", `${VIP}/24`, "dev", "eth0");
      await lab.until("the address is back", () =>
        lab.inHost("ip", "-o", "addr", "show", "dev", "eth0").includes(VIP),
      );
      await lab.untilAnswers(100);
    },
    TIMEOUT_MS,
  );

  it(
    "confirms a close, and stays closed across a restart",
    async () => {
      await master("d");
      lab.grant({ role: "slave", close: true, generation: 2 });
      await lab.until("it is confirmed", () => lab.report?.shutConfirmed?.generation === 2);
      await lab.endActuator("SIGKILL");
      lab.order({ kind: "silence" });
      const fromUs = monotonicUs();
      lab.startActuator();
      lab.grant({ generation: 2 });
      await lab.until("it reports", () => (lab.report?.stampUs ?? 0) > fromUs);
      await wait(1000);
      expect(lab.answersUs.filter((atUs) => atUs > fromUs)).toEqual([]);
      lab.grant({ generation: 3 });
      await lab.until("it answers", () => (lab.answersUs.at(-1) ?? 0) > fromUs);
    },
    TIMEOUT_MS,
  );

  it(
    "falls silent when frozen for two leases, and stays silent after the thaw until a new grant arrives",
    async () => {
      await master("e");
      lab.actuator?.kill("SIGSTOP");
      const frozenUs = monotonicUs();
      await wait(1700);
      lab.order({ kind: "silence" });
      await wait(300);
      const lastUs = lab.answersUs.at(-1) ?? 0;
      expect(lastUs - frozenUs).toBeLessThan(900_000 + lab.latenessUs(frozenUs));
      const thawedUs = monotonicUs();
      lab.actuator?.kill("SIGCONT");
      await lab.until("it cleaned up", () => lab.report?.address === "absent");
      await wait(500);
      expect(lab.answersUs.filter((atUs) => atUs > thawedUs)).toEqual([]);
      lab.grant();
      await lab.until("it answers", () => (lab.answersUs.at(-1) ?? 0) > thawedUs);
    },
    TIMEOUT_MS,
  );

  it(
    "does not take an address that another computer has, and names that computer",
    async () => {
      lab = new LabHost("f", bundle);
      await lab.up();
      lab.inClient("ip", "addr", "add", `${VIP}/24`, "dev", "eth0");
      const mac = lab.inClient("cat", "/sys/class/net/eth0/address").trim();
      lab.grant();
      await lab.until("it is noticed", () => lab.report?.able.code === "ADDRESS_IN_USE");
      await wait(500);
      expect(lab.report?.address).toBe("absent");
      if (mac.length === 17)
        expect(JSON.stringify(lab.report?.problems)).toMatch(/([0-9a-f]{2}:){5}[0-9a-f]{2}/);
      lab.inClient("ip", "addr", "del", `${VIP}/24`, "dev", "eth0");
      await lab.until("it is taken", () => lab.report?.gate === "open" && lab.report.able.ok);
      expect(lab.answersArp()).toBe(true);
    },
    TIMEOUT_MS,
  );

  it(
    "reports a lost carrier or device, and recovers when the carrier returns",
    async () => {
      await master("g");
      lab.inClient("ip", "link", "set", "eth0", "down");
      await lab.until("it is told", () => lab.report?.able.code === "NO_CARRIER");
      lab.inClient("ip", "link", "set", "eth0", "up");
      await lab.until("it is well again", () => lab.report?.able.ok === true);
      lab.inHost("ip", "link", "del", "eth0");
      await lab.until("it is told", () => lab.report?.able.code === "INTERFACE_MISSING");
    },
    TIMEOUT_MS,
  );

  it(
    "starts the managed service, starts it again when killed, stops it with the role",
    async () => {
      await master("h", SERVICE);
      await lab.until("it is ready", () => lab.report?.service === "ready");
      const pidFile = join(lab.runDir, "managed-service.pid");
      const pid = Number(readFileSync(pidFile, "utf8").split("\n")[1]?.split(" ")[0]);
      process.kill(pid, "SIGKILL");
      await lab.until("it is noticed", () => lab.report?.service !== "ready");
      await lab.until("it is ready again", () => lab.report?.service === "ready");
      lab.grant({ term: 2, role: "slave" });
      await lab.until(
        "it is stopped",
        () => lab.report?.service === "stopped" && lab.report.cleanUnderTerm === 2,
      );
      expect(existsSync(pidFile)).toBe(false);
      await lab.until("the files are gone", () => !existsSync(join(lab.runDir, "service.lock")));
      await lab.until("the marker is gone", () => !existsSync(join(lab.runDir, "relocated")));
    },
    TIMEOUT_MS,
  );

  it(
    "releases everything on SIGTERM",
    async () => {
      await master("k", SERVICE);
      await lab.until("it is ready", () => lab.report?.service === "ready");
      await lab.endActuator("SIGTERM");
      expect(lab.inHost("ip", "-o", "addr", "show", "dev", "eth0")).not.toContain(VIP);
      expect(existsSync(join(lab.runDir, "managed-service.pid"))).toBe(false);
      expect(existsSync(join(lab.runDir, "service.lock"))).toBe(false);
      expect(lab.inHost("nft", "list", "table", "arp", "quorate")).toContain("drop");
    },
    TIMEOUT_MS,
  );

  it(
    "refuses a lock file that is a symbolic link, reports it, and keeps serving",
    async () => {
      lab = new LabHost("i", bundle);
      const lock = join(lab.runDir, "service.lock");
      symlinkSync("/etc/hostname", lock);
      await lab.up();
      lab.grant();
      // The gate may open before the address is added, so the report must show both.
      await lab.until(
        "the address is open",
        () => lab.report?.gate === "open" && lab.report.address === "present",
      );
      expect(lab.report?.problems.map(({ code }) => code)).toContain("SYMLINK_REFUSED");
      unlinkSync(lock);
      await lab.until("it is written", () => existsSync(lock));
      await lab.until("the problem is gone", () => lab.report?.problems.length === 0);
    },
    TIMEOUT_MS,
  );

  it(
    "takes nothing without the capability to change the network, and reports what is missing",
    async () => {
      lab = new LabHost("j", bundle);
      lab.configure();
      await lab.startBus();
      lab.startActuator(["setpriv", "--bounding-set=-net_admin,-net_raw", "--inh-caps=-net_admin,-net_raw"]);
      lab.grant();
      await lab.until("it is told", () => lab.report?.able.code === "NOT_ROOT");
      expect(lab.report?.able.ok).toBe(false);
      expect(lab.report?.guarantees[0]).toMatchObject({ name: "kernel gate", inForce: false });
      expect(lab.inHost("ip", "-o", "addr", "show", "dev", "eth0")).not.toContain(VIP);
    },
    TIMEOUT_MS,
  );
});
