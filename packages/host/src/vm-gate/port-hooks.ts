/**
 * The gate of Open vSwitch ports. Their frames pass no hook of the bridge family, so each such tap gets an ingress and an
 * egress chain of the netdev family. See docs/adr/0016-fence-vms-by-their-process-user.md.
 */
import { QuorateError } from "@quorate/contracts";
import { type ListedElement, splitListing } from "../gate/nft-listing.ts";
import type { NftTool } from "../gate/nft-tool.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runToolOrThrow } from "../tools/run-tool.ts";

const TABLE = "netdev quorate_machines";
const SKELETON = [`table ${TABLE} {`, "set tap {", "type ifname", "flags timeout", "}", "}"].join("\n");
const REMOVE_PORT_HOOKS = `table ${TABLE} {\n}\ndelete table ${TABLE}\n`;

const DIRECTIONS = [
  { hook: "ingress", rule: "iifname != @tap drop" },
  { hook: "egress", rule: "oifname != @tap drop" },
] as const;

/**
 * Kernels before 6.16 attach a chain only to a device that exists, and drop it with the device. So the chains are added
 * after libvirt has created the tap, while the guest is still paused, and they are named after the device's index.
 */
export class PortHooks {
  readonly #context: HostContext;
  readonly #nft: NftTool;
  /** The taps that are to be gated here. While there are none, the table is neither created nor read. */
  readonly #taps = new Set<string>();
  /** A transaction that names a missing table fails as a whole, and would take the other VMs' renewal with it. */
  #hasTable = false;

  constructor(context: HostContext, nft: NftTool) {
    this.#context = context;
    this.#nft = nft;
  }

  /** Includes these taps in future renewals, if the table exists. Changes nothing in the kernel. */
  async adopt(taps: readonly string[]): Promise<void> {
    for (const tap of taps) this.#taps.add(tap);
    if (this.#taps.size > 0) this.#hasTable = (await this.#list())?.isOurs === true;
  }

  /**
   * Adds the chains for those of these taps that exist, without closing anything. Returns the taps that may still lack
   * them.
   */
  async attach(taps: readonly string[]): Promise<Map<string, QuorateError>> {
    const failures = new Map<string, QuorateError>();
    for (const tap of taps) this.#taps.add(tap);
    if (taps.length === 0 || (await this.#tryAttach(taps)) === null) return failures;
    // One tap fails the whole transaction, even if it has only vanished since the listing because its VM ended.
    const attached = (await this.#list().catch(() => undefined))?.attached ?? [];
    for (const tap of taps.filter((each) => !attached.includes(each))) {
      const error = await this.#tryAttach([tap]);
      if (error !== null) failures.set(tap, error);
    }
    return failures;
  }

  async #tryAttach(taps: readonly string[]): Promise<QuorateError | null> {
    try {
      await this.#attach(taps);
      return null;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      return error;
    }
  }

  async #attach(taps: readonly string[]): Promise<void> {
    const links = JSON.parse(await runToolOrThrow(this.#context, ["ip", "-j", "link", "show"])) as {
      ifname: string;
      ifindex: number;
    }[];
    const table = await this.#list();
    const lines = table?.isOurs === true ? [] : [REMOVE_PORT_HOOKS, SKELETON];
    const found = new Set(table?.isOurs === true ? table.chains : []);
    for (const { ifname, ifindex } of links) {
      for (const { hook, rule } of DIRECTIONS) {
        const chain = `${hook}${ifindex}`;
        if (found.delete(chain) || !taps.includes(ifname)) continue;
        const head = `type filter hook ${hook} device "${ifname}" priority -350; policy accept;`;
        lines.push(`table ${TABLE} {`, `chain ${chain} {`, head, rule, "}", "}");
      }
    }
    for (const chain of found) lines.push(`flush chain ${TABLE} ${chain}`, `delete chain ${TABLE} ${chain}`);
    if (lines.length > 0) await this.#nft.run(`${lines.join("\n")}\n`);
    this.#hasTable = true;
  }

  /** The commands that close all of these taps, for a transaction of the other tables. */
  flush(): string[] {
    return this.#hasTable ? [`flush set ${TABLE} tap`] : [];
  }

  open(taps: readonly string[], timeout: string): string[] {
    const elements = this.#among(taps).map((tap) => `${tap} timeout ${timeout}`);
    return elements.length === 0 ? [] : [`add element ${TABLE} tap { ${elements.join(", ")} }`];
  }

  /** The elements that `open` adds for these taps at present. */
  elements(taps: readonly string[]): { set: string; keys: string[] } {
    return { set: `${TABLE} tap`, keys: this.#among(taps) };
  }

  /** nft cannot delete an element that may have expired, so it is added first. */
  close(taps: readonly string[]): string[] {
    const elements = this.#among(taps);
    return elements.length === 0
      ? []
      : [...this.open(taps, "1s"), `delete element ${TABLE} tap { ${elements.join(", ")} }`];
  }

  async read(): Promise<{ differences: string[]; open: readonly ListedElement[] }> {
    if (!this.#hasTable) return { differences: [], open: [] };
    const table = await this.#list();
    const differences = table?.isOurs === true ? [] : [`table ${TABLE} is missing, or not as it was written`];
    return { differences, open: table?.open ?? [] };
  }

  async unload(): Promise<void> {
    this.#taps.clear();
    this.#hasTable = false;
    if ((await this.#nft.list(TABLE)) !== undefined) await this.#nft.run(REMOVE_PORT_HOOKS);
  }

  #among(taps: readonly string[]): string[] {
    return taps.filter((tap) => this.#hasTable && this.#taps.has(tap)).map((tap) => `"${tap}"`);
  }

  async #list() {
    const text = await this.#nft.list(TABLE);
    if (text === undefined) return undefined;
    const { lines, sets } = splitListing(text);
    const chains: string[] = [];
    const heads: string[][] = [];
    let rest = lines.join("\n");
    for (const { hook, rule } of DIRECTIONS) {
      const chain = new RegExp(
        `chain (${hook}\\d+) \\{\\ntype filter hook ${hook} ([^\\n]*)policy accept;\\n${rule}\\n\\}\\n`,
        "g",
      );
      const ofHook: string[] = [];
      heads.push(ofHook);
      rest = rest.replace(chain, (_whole, name: string, head: string) => {
        ofHook.push(head);
        chains.push(name);
        return "";
      });
    }
    const open = sets.get("tap") ?? [];
    const isOurs = rest === SKELETON && open.every(({ remainingUs }) => Number.isFinite(remainingUs));
    const hasChains = (tap: string) =>
      heads.every((ofHook) => ofHook.some((head) => head.split(/[\s"]+/).includes(tap)));
    return { isOurs, chains, open, attached: isOurs ? [...this.#taps].filter(hasChains) : [] };
  }
}
