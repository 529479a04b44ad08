import { execFile } from "node:child_process";
import { chmodSync, copyFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@quorate/testing";
import type { LeaseGateOptions } from "../../src/gate/lease-gate.ts";
import type { StorageEndpoint } from "../../src/storage/endpoints.ts";
import { vmUser, tapName } from "../../src/definition/vm-number.ts";
import { createFakeVmGate } from "../../src/vm-gate/fake-vm-gate.ts";
import { FakeVmKernel } from "../../src/vm-gate/fake-vm-kernel.ts";
import type { GatedVm, VmGate } from "../../src/vm-gate/vm-gate.ts";
import { createRealVmGate } from "../../src/vm-gate/real-vm-gate.ts";
import { TestProcess } from "./test-process.ts";
import { VethPair, pauseMs, run } from "../namespaces.ts";

export const STORAGE: readonly StorageEndpoint[] = [
  { address: "10.9.0.2", port: 10_809 },
  { address: "fd00:9::2", port: 10_809 },
];
export const ALPHA: GatedVm = { vm: "alpha", number: 0xa, nicCount: 2 };
export const BETA: GatedVm = { vm: "beta", number: 0xb, nicCount: 1 };
/** A VM that has taps, but is not loaded into the gate. */
export const UNKNOWN: GatedVm = { vm: "unknown", number: 0xfff_ffff, nicCount: 1 };

/** A connection from a VM's process to the storage. */
export interface Wire {
  /** Writes more than the storage can buffer while it is not reading. */
  writeMuch(): Promise<void>;
  /** Kills the process. Its queued bytes stay in the kernel. */
  killProcess(): Promise<void>;
  freezeProcess(): void;
  /** Makes the process close the connection normally. */
  endProcess(): void;
  /** Whether this host still has the connection. */
  isConnected(): boolean;
  /** Returns the bytes that the storage has buffered or read. */
  arrived(): number;
  /** Lets the storage read until the connection ends, and returns the total bytes. */
  arrivedAtTheEnd(): Promise<number>;
}

export interface VmWorld {
  gate(options?: LeaseGateOptions): VmGate;
  nowUs(): number;
  pass(us: number): Promise<void>;
  /** Whether the guest's NIC and the outside network reach each other. */
  guestReaches(gatedVm: GatedVm, nic: number): Promise<boolean>;
  /** Whether this host and the guest's NIC reach each other. */
  hostReaches(gatedVm: GatedVm, nic: number): Promise<boolean>;
  /** Whether a process of that user gets a connection to the storage. */
  connects(user: number, storage: StorageEndpoint): Promise<boolean>;
  wire(gatedVm: GatedVm, storage: StorageEndpoint): Promise<Wire>;
  flushRuleset(): void;
  end(): Promise<void>;
}

export function fakeVmWorld(): VmWorld {
  let nowUs = 1_000_000;
  const kernel = new FakeVmKernel(() => nowUs);
  const reaches = async (gatedVm: GatedVm, nic: number): Promise<boolean> =>
    kernel.passesTap(tapName(gatedVm.number, nic));
  return {
    gate: (options) => createFakeVmGate({ nowUs: () => nowUs }, { ...options, kernel }),
    nowUs: () => nowUs,
    pass: async (us) => {
      nowUs += us;
    },
    guestReaches: reaches,
    hostReaches: reaches,
    connects: async (user, storage) => kernel.connect(user, storage) !== undefined,
    wire: async (gatedVm, storage) => {
      const connection = kernel.connect(vmUser(gatedVm.number), storage);
      if (connection === undefined) throw new Error("refused");
      return {
        writeMuch: async () => {
          connection.arrivedBytes += 1_000;
          connection.queuedBytes += 1_000;
        },
        killProcess: async () => kernel.kill(vmUser(gatedVm.number)),
        freezeProcess: () => {},
        endProcess: () => {},
        isConnected: () => connection.state === "open",
        arrived: () => connection.arrivedBytes,
        arrivedAtTheEnd: async () => {
          kernel.deliver(connection);
          return connection.arrivedBytes;
        },
      };
    },
    flushRuleset: () => kernel.flushRuleset(),
    end: async () => {},
  };
}

/** One host with a bridge, and guests behind veths that are named like taps. The storage is in the peer namespace. */
export class RealVmWorld implements VmWorld {
  readonly cable = new VethPair();
  readonly #guests = new Map<string, string>();
  readonly #gates: VmGate[] = [];
  readonly #processes: TestProcess[] = [];
  readonly #directory = temporaryDirectory();
  readonly #script: string;

  constructor() {
    const { cable } = this;
    // The script is copied to where the VM users can read it.
    this.#script = join(this.#directory, "peer.ts");
    copyFileSync(new URL("./vm-gate-peer.ts", import.meta.url), this.#script);
    chmodSync(this.#directory, 0o755);
    cable.inHost("ip", "link", "add", "br0", "type", "bridge");
    cable.inHost("ip", "link", "set", "net0", "master", "br0");
    cable.inHost("ip", "link", "set", "br0", "up");
    this.#address(cable.host, "br0", 1);
    this.#address(cable.peer, "net0", 2);
    this.addGuest(ALPHA, 0);
    this.addGuest(ALPHA, 1);
    this.addGuest(BETA, 0);
    this.addGuest(UNKNOWN, 0);
  }

  addGuest(gatedVm: GatedVm, nic: number, tap = tapName(gatedVm.number, nic)): string {
    const { cable } = this;
    const namespace = `${cable.host}-${this.#guests.size}`;
    run("ip", "netns", "add", namespace);
    const peer = ["peer", "name", "eth0", "netns", namespace];
    run("ip", "-n", cable.host, "link", "add", tap, "type", "veth", ...peer);
    // Without a link-local address the tap sends no frames of its own, which would bypass the bridge.
    cable.inHost("ip", "link", "set", tap, "addrgenmode", "none");
    cable.inHost("ip", "link", "set", tap, "master", "br0", "up");
    run("ip", "-n", namespace, "link", "set", "eth0", "up");
    this.#guests.set(tapName(gatedVm.number, nic), namespace);
    this.#address(namespace, "eth0", 10 + this.#guests.size);
    return namespace;
  }

  namespaceOf(gatedVm: GatedVm, nic: number): string {
    return this.#guests.get(tapName(gatedVm.number, nic)) ?? "";
  }

  gate(options: LeaseGateOptions = {}): VmGate {
    const gate = createRealVmGate(this.cable.context, { answerTimeoutMs: 2_000, ...options });
    this.#gates.push(gate);
    return gate;
  }

  nowUs(): number {
    return this.cable.context.nowUs();
  }

  pass(us: number): Promise<void> {
    return pauseMs(us / 1_000);
  }

  guestReaches(gatedVm: GatedVm, nic: number): Promise<boolean> {
    return this.#pings(this.namespaceOf(gatedVm, nic), "eth0", "10.9.0.2");
  }

  hostReaches(gatedVm: GatedVm, nic: number): Promise<boolean> {
    const guest = this.namespaceOf(gatedVm, nic);
    const index = [...this.#guests.values()].indexOf(guest);
    return this.#pings(this.cable.host, "br0", `10.9.0.${11 + index}`);
  }

  connects(user: number, { address, port }: StorageEndpoint): Promise<boolean> {
    const script = `exec 3<>/dev/tcp/${address}/${port}`;
    // Bash takes Node's pipe for a network connection, and would then run root's .bashrc within the time limit.
    return succeeds([...this.asUser(user), "timeout", "5", "bash", "--norc", "-c", script]);
  }

  asUser(user: number): readonly string[] {
    const prefix = this.cable.context.commandPrefix ?? [];
    return [...prefix, "setpriv", `--reuid=${user}`, `--regid=${user}`, "--clear-groups"];
  }

  async server(): Promise<TestProcess> {
    const inPeer = ["nsenter", `--net=/run/netns/${this.cable.peer}`];
    const server = this.startProcess([...inPeer, process.execPath, this.#script, "server", "10809"]);
    await server.waitForLine("listening");
    return server;
  }

  client(gatedVm: GatedVm, storage: StorageEndpoint): Promise<TestProcess> {
    return this.clientOf(vmUser(gatedVm.number), storage);
  }

  async clientOf(user: number, { address, port }: StorageEndpoint): Promise<TestProcess> {
    const node = [process.execPath, this.#script, "client", address, String(port)];
    const client = this.startProcess([...this.asUser(user), ...node]);
    const outputLines = await client.waitForLine("");
    if (outputLines !== "connected") throw new Error(`no connection to the storage: ${outputLines}`);
    return client;
  }

  async wire(gatedVm: GatedVm, storage: StorageEndpoint): Promise<Wire> {
    const server = this.#processes[0] ?? (await this.server());
    const client = await this.client(gatedVm, storage);
    return {
      writeMuch: async () => {
        client.sendCommand("write 8000000");
        await client.waitForLine("wrote");
        // The write has stalled once the storage's TCP window is closed and the rest is queued on this side.
        while (!/timer:\(persist/.test(this.cable.inHost("ss", "-Htneo"))) await pauseMs(20);
      },
      killProcess: () => client.kill(),
      freezeProcess: () => process.kill(client.pid, "SIGSTOP"),
      endProcess: () => client.sendCommand("end"),
      isConnected: () => this.cable.inHost("ss", "-Htn", "dport", "=", `:${storage.port}`).includes("ESTAB"),
      arrived: () => this.#receivedByPeer(),
      arrivedAtTheEnd: async () => {
        server.sendCommand("read");
        return Number((await server.waitForLine("closed")).split(" ")[1]);
      },
    };
  }

  flushRuleset(): void {
    this.cable.inHost("nft", "flush", "ruleset");
  }

  startProcess(command: readonly string[]): TestProcess {
    const testProcess = new TestProcess(command);
    this.#processes.push(testProcess);
    return testProcess;
  }

  async end(): Promise<void> {
    for (const gate of this.#gates) await gate.close();
    for (const testProcess of this.#processes) await testProcess.kill();
    for (const namespace of this.#guests.values()) run("ip", "netns", "del", namespace);
    this.cable.remove();
    rmSync(this.#directory, { recursive: true });
  }

  #address(namespace: string, device: string, last: number): void {
    run("ip", "-n", namespace, "addr", "add", `10.9.0.${last}/24`, "dev", device);
    run("ip", "-n", namespace, "addr", "add", `fd00:9::${last}/64`, "dev", device, "nodad");
  }

  async #pings(namespace: string, device: string, address: string): Promise<boolean> {
    run("ip", "-n", namespace, "neigh", "flush", "dev", device);
    const inside = ["nsenter", `--net=/run/netns/${namespace}`];
    const ping = [...inside, "ping", "-n", "-c", "1", "-W", "0.25", address];
    return (await succeeds(ping)) || (await succeeds(ping)) || succeeds(ping);
  }

  #receivedByPeer(): number {
    const lines = this.cable.inPeer("ss", "-Htn", "state", "connected", "sport", "=", ":10809").trim();
    return Number(lines.split(/\s+/)[1]);
  }
}

function succeeds([file = "", ...rest]: readonly string[]): Promise<boolean> {
  return new Promise((resolve) => {
    execFile(file, rest, (error) => resolve(error === null));
  });
}
