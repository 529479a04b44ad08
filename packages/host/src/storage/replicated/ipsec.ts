/** The kernel's IPsec keys and policies for replicated disks, in transport mode (ADR 110). */
import { isIPv6 } from "node:net";
import { type EncryptionStage, IPSEC_REQID } from "@quorate/contracts";
import { normaliseAddress } from "@quorate/contracts/addresses";
import type { HostContext } from "../../tools/host-context.ts";
import { runTool, toolFailed } from "../../tools/run-tool.ts";
import { changeClearTextFilter } from "./clear-text-filter.ts";

/** It goes before the policies of IPsec daemons. The manual deletes Quorate's policies by it. */
const PRIORITY = 17_400;
/** The first key loads and tests the kernel's ciphers. */
const TOOL = { timeoutMs: 60_000, isLowPriority: true, outputLimitBytes: 2 ** 24 } as const;

/** A security association. It serves one direction. */
export interface IpsecKey {
  readonly source: string;
  readonly destination: string;
  readonly spi: number;
}

/** A TCP port on which both hosts listen, and to which each connects from any port. */
export interface IpsecLink {
  readonly ownAddress: string;
  readonly peerAddress: string | null;
  readonly port: number;
}

export interface IpsecPolicy {
  readonly direction: "in" | "out";
  /** Null is any address. */
  readonly source: string | null;
  readonly destination: string | null;
  readonly side: "sport" | "dport";
  readonly port: number;
}

export interface IpsecState {
  readonly keys: readonly IpsecKey[];
  readonly policies: readonly IpsecPolicy[];
}

export function stageOfPort({ policies }: IpsecState, port: number): EncryptionStage {
  const has = (direction: string) =>
    policies.some((each) => each.port === port && each.direction === direction);
  return has("out") ? (has("in") ? "required" : "sending") : "clear";
}

/** Addresses must be normalised. Every method throws QuorateError. */
export class Ipsec {
  readonly #host: HostContext;

  constructor(host: HostContext) {
    this.#host = host;
  }

  async read(): Promise<IpsecState> {
    // ip ends a batch after a listing.
    const listings = await Promise.all(
      ["state list nokeys", "policy list"].map((what) => this.#ip([`xfrm ${what}`])),
    );
    const lines = listings.join("\n").split("\n");
    const own = lines.filter((line) => line.includes(` reqid ${IPSEC_REQID} `));
    return { keys: own.flatMap(parseKey), policies: own.flatMap(parsePolicy) };
  }

  /**
   * `secret` has 36 bytes, and must never be installed twice on a sender, whose nonces would repeat. The key has no
   * lifetime, because DRBD goes on while Quorate is down.
   */
  async addKey(key: IpsecKey, secret: Buffer, replaces: readonly IpsecKey[] = []): Promise<void> {
    const add = [
      `xfrm state add ${idOf(key)} reqid ${IPSEC_REQID} mode transport flag esn replay-window 1024`,
      `aead rfc4106(gcm(aes)) 0x${secret.toString("hex")} 128`,
      // Without it, one peer's key would be accepted for any source address.
      `sel src ${key.source} dst ${key.destination}`,
    ];
    await this.#ip([add.join(" "), ...replaces.map(deleteKey)]);
  }

  async deleteKeys(keys: readonly IpsecKey[]): Promise<void> {
    await this.#ip(keys.map(deleteKey));
  }

  /**
   * Brings these links to their stages. The policies of other ports and of former peers stay, because a closed socket may
   * still retransmit a guest's data.
   */
  async setStages(
    now: IpsecState,
    links: readonly (IpsecLink & { stage: EncryptionStage })[],
  ): Promise<void> {
    const stages = new Map(links.map(({ port, stage }) => [port, stage]));
    const isUnwanted = ({ port, direction }: IpsecPolicy) =>
      stages.get(port) === "clear" || (stages.get(port) === "sending" && direction === "in");
    const wanted = links.flatMap(policiesOf).filter((policy) => !isUnwanted(policy));
    const present = new Set(now.policies.map(selectorOf));
    const missing = new Set(wanted.map(selectorOf)).difference(present);
    const template = `priority ${PRIORITY} tmpl proto esp reqid ${IPSEC_REQID} mode transport`;
    await this.#ip([...missing].map((selector) => `xfrm policy add ${selector} ${template}`));
    await changeClearTextFilter(this.#host, {
      add: wanted.flatMap(({ direction, source, destination, side, port }) =>
        direction === "out" ? { side, address: destination ?? source ?? "", port } : [],
      ),
      clearPorts: links.flatMap(({ port, stage }) => (stage === "clear" ? port : [])),
    });
    await this.#ip(
      now.policies.filter(isUnwanted).map((policy) => `xfrm policy delete ${selectorOf(policy)}`),
    );
  }

  /** The commands go by the standard input, because any user can read a command line. */
  async #ip(commands: readonly string[]): Promise<string> {
    if (commands.length === 0) return "";
    const options = { ...TOOL, input: `${commands.join("\n")}\n` };
    const { exitCode, output, errorOutput } = await runTool(this.#host, ["ip", "-o", "-batch", "-"], options);
    if (exitCode === 0) return output;
    // ip repeats an argument that it refuses.
    throw toolFailed(
      "ip xfrm",
      errorOutput.replace(/0x[\da-f]{16,}/g, "KEY").replace(/^Command failed.*/m, ""),
    );
  }
}

/** DRBD accepts a connection from any address, so the policies for this host's port name no peer. */
function policiesOf({ ownAddress: own, peerAddress: peer, port }: IpsecLink): IpsecPolicy[] {
  const listening: IpsecPolicy[] = [
    { direction: "out", source: own, destination: null, side: "sport", port },
    { direction: "in", source: null, destination: own, side: "dport", port },
  ];
  if (peer === null) return listening;
  return [
    ...listening,
    { direction: "out", source: own, destination: peer, side: "dport", port },
    { direction: "in", source: peer, destination: own, side: "sport", port },
  ];
}

function selectorOf({ direction, source, destination, side, port }: IpsecPolicy): string {
  const any = isIPv6(source ?? destination ?? "") ? "::/0" : "0.0.0.0/0";
  return `src ${source ?? any} dst ${destination ?? any} proto 6 ${side} ${port} dir ${direction}`;
}

function idOf({ source, destination, spi }: IpsecKey): string {
  return `src ${source} dst ${destination} proto esp spi ${spi}`;
}

function deleteKey(key: IpsecKey): string {
  return `xfrm state delete ${idOf(key)}`;
}

/** While an IPsec daemon runs, the kernel also lists a placeholder with the SPI 0 for each missing key. */
function parseKey(line: string): IpsecKey[] {
  const [, source = "", destination = "", spi = "0"] =
    /^src ([^\s/]+) dst ([^\s/\\]+)[\s\\]+proto \S+ spi (0x[\da-f]+)/.exec(line) ?? [];
  if (Number(spi) === 0) return [];
  return [{ source: normaliseAddress(source), destination: normaliseAddress(destination), spi: Number(spi) }];
}

function parsePolicy(line: string): IpsecPolicy[] {
  const match = /^src (\S+) dst (\S+) proto \S+ (sport|dport) (\d+)[\s\\]+dir (in|out) /.exec(line);
  if (match === null) return [];
  const [, source = "", destination = "", side, port, direction] = match;
  const addressOf = (prefix: string) =>
    prefix.endsWith("/0") ? null : normaliseAddress(prefix.replace(/\/\d+$/, ""));
  return [
    {
      direction: direction === "in" ? "in" : "out",
      source: addressOf(source),
      destination: addressOf(destination),
      side: side === "sport" ? "sport" : "dport",
      port: Number(port),
    },
  ];
}
