import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { inNamespaces } from "../../src/command.ts";
import type { Boards } from "./fake-bmcs.ts";

const FIRST_PORT = 6230;
const PASSWORD = "hunter2";
const SECRETS_FILE = "/etc/quorate/board-secrets";
/** A BMC at the standard address, with only a chassis device. */
const CONTROLLER = `mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 1 1 0 0x80 1 1
mc_enable 0x20
`;

/** Exposes each fake BMC over IPMI on the lab's network, for `fence_ipmilan`, through OpenIPMI's simulator. */
export class IpmiBoards {
  /** The command that stores the BMC password. Run it on each host. */
  static readonly KEEP_SECRETS = `(umask 077; echo password=${PASSWORD} > ${SECRETS_FILE})`;

  readonly #boards: Boards;
  readonly #address: string;
  readonly #simulators: ChildProcess[];

  /** The simulators listen at `address` in the network namespace of `pid`. */
  constructor(boards: Boards, { pid, address }: { pid: number; address: string }) {
    this.#boards = boards;
    this.#address = address;
    this.#simulators = boards.ids.map((id) => this.#start(id, pid));
  }

  section(): string {
    const devices = this.#boards.ids.map(
      (id) => `device {
node: ${id}
agent: fence_ipmilan
ip: ${this.#address}
ipport: ${FIRST_PORT + id}
username: quorate
lanplus: 1
cipher: 3
secrets_file: ${SECRETS_FILE}
}
`,
    );
    return `fencing {\n${devices.join("")}}\n`;
  }

  end(): void {
    for (const simulator of this.#simulators) simulator.kill("SIGKILL");
  }

  #start(id: number, pid: number): ChildProcess {
    const plug = this.#boards.plug(id);
    const directory = `${plug}.ipmi`;
    mkdirSync(directory);
    const chassis = `case "$*" in
  "get power") test -e ../${id} && echo power:1 || echo power:0 ;;
  "set power 0") touch ../${id}.wanted ;;
  *) exit 1 ;;
esac
`;
    const settings = `name "board"
set_working_mc 0x20
startlan 1
addr ${this.#address} ${FIRST_PORT + id}
priv_limit admin
allowed_auths_admin md5
guid ${String(id).padStart(32, "0")}
endlan
chassis_control "sh chassis"
user 2 true "quorate" "${PASSWORD}" admin 10 md5
`;
    for (const [name, text] of Object.entries({ chassis, settings, controller: CONTROLLER }))
      writeFileSync(join(directory, name), text);
    const simulator = ["ipmi_sim", "-n", "-c", "settings", "-f", "controller", "-s", "."];
    return spawn("setpriv", ["--pdeathsig", "KILL", ...inNamespaces(pid, "network", simulator)], {
      cwd: directory,
      stdio: ["ignore", "ignore", "inherit"],
    });
  }
}
