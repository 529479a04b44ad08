import type { QuorateError } from "@quorate/contracts";
import type { FilterAnswer, NewPermit } from "../gate/kernel-filter.ts";
import { isVmLink, isVmUser } from "../definition/vm-number.ts";
import type { GateElements, OnRenewed } from "../gate/nft-extension.ts";
import { type ListedElement, splitListing } from "../gate/nft-listing.ts";
import { NftTool } from "../gate/nft-tool.ts";
import { TableVerifier } from "../gate/table-verifier.ts";
import type { HostContext } from "../tools/host-context.ts";
import { runToolOrThrow } from "../tools/run-tool.ts";
import {
  FLOW_SETS,
  type LeasedUsers,
  renderLeaseAddition,
  renderLeaseChange,
  renderOrphanChange,
} from "./lease-ruleset.ts";
import {
  confinedUsersOf,
  ENDLESS_DAYS,
  graceMsOf,
  type GatedResources,
  hookedTapsOf,
  leasedUsersOf,
  type VmFilter,
  type VmReading,
  NOTHING_GATED,
  readOpenings,
  type SelectedOpening,
  storageLinkOf,
  tapsOf,
  userOf,
} from "./vm-filter.ts";
import {
  expectedVmTable,
  type VmTable,
  renderBridgeChange,
  renderHoldAddition,
  renderVmRemoval,
  renderVmTables,
  renderStorageChange,
  storageKeys,
  TableVersion,
} from "./vm-ruleset.ts";
import {
  needsNetworks,
  type NetworkElements,
  networkElements,
  renderLibvirtUserChange,
  renderNetworkAddition,
  renderNetworkChange,
  splitLibvirtUser,
} from "./network-ruleset.ts";
import { PortHooks } from "./port-hooks.ts";
import { type AddedTaps, GROUP_SET, groupTaps, hasGroupedTaps } from "./tap-groups.ts";
import type { GatedVm, VmOpening } from "./vm-gate.ts";
import {
  elements,
  formOf,
  leasedIn,
  type Listing,
  networksIn,
  storageIn,
  tapsIn,
  versionOf,
} from "./vm-listing.ts";

const GROUPS = `bridge quorate_machines ${GROUP_SET}`;
const FLUSH_ALL = ["flush set bridge quorate_machines tap", "flush set inet quorate_machines user"];
/**
 * Unmanaged VMs are not bound to a lease. They get a long timeout, because the set must have no element without one.
 */
const UNMANAGED_TIMEOUT = "365d";
const REVOKE_PERMITS = "flush set bridge quorate_machines permit";

/** The nftables implementation of the filter for VMs. */
export class NftVmFilter implements VmFilter {
  readonly #context: HostContext;
  readonly #nft: NftTool;
  readonly #hooks: PortHooks;
  #gated: GatedResources = NOTHING_GATED;
  #found: VmReading["open"] | null = null;
  #isDamaged = false;
  /** The verifiers, by the table text that each expects. */
  readonly #verifiers = new Map<string, TableVerifier<VmTable>>();
  /**
   * Whether the bridge table has the rules for device groups. It gets them when the first VM needs them. From then on
   * every VM's group is opened, so that a new process need not know which VMs have one.
   */
  #hasGroups = false;
  readonly #onRenewed: OnRenewed<VmOpening> | undefined;

  constructor(context: HostContext, answerTimeoutMs: number, onRenewed?: OnRenewed<VmOpening>) {
    this.#context = context;
    this.#onRenewed = onRenewed;
    this.#nft = new NftTool(context, answerTimeoutMs);
    this.#hooks = new PortHooks(context, this.#nft);
  }

  get toolStarts(): number {
    return this.#nft.starts;
  }

  get found(): VmReading["open"] | null {
    return this.#found;
  }

  get isDamaged(): boolean {
    return this.#isDamaged;
  }

  async warmUp(): Promise<void> {
    await this.#list("bridge");
    await this.#list("inet");
  }

  async isInUse(): Promise<boolean> {
    if ((await runToolOrThrow(this.#context, ["nft", "list tables"])).includes(" quorate_machines"))
      return true;
    return (await runToolOrThrow(this.#context, ["ip", "-brief", "link"])).split("\n").some(isVmLink);
  }

  async load(gated: GatedResources): Promise<void> {
    await this.#loadTables(gated);
    await this.#hooks.adopt(gated.gatedVms.flatMap(hookedTapsOf));
  }

  hook(taps: readonly string[]): Promise<ReadonlyMap<string, QuorateError>> {
    return this.#hooks.attach(taps);
  }

  async groupTaps(added: AddedTaps): Promise<readonly string[]> {
    return this.#hasGroups ? await groupTaps(this.#context, added) : [];
  }

  async #loadTables(gated: GatedResources): Promise<void> {
    this.#gated = gated;
    this.#found = null;
    const networks = gatedNetworks(gated);
    const leased = leasedUsersOf(gated.gatedVms);
    const version = versionFor(networks, leased);
    const bridge = await this.#list("bridge");
    const inet = await this.#list("inet");
    this.#isDamaged = !(await this.#isOurs("bridge", bridge)) || !(await this.#isOurs("inet", inet));
    const needsGroups =
      this.#hasGroups || formOf(bridge).hasGroups || gated.gatedVms.some(({ hasAddedTaps }) => hasAddedTaps);
    if (this.#isDamaged) {
      const hasGroups = needsGroups || (await hasGroupedTaps(this.#context).catch(() => true));
      // Both tables are replaced together, so that a VM never stays open in one of them from an older renewal.
      const form = { hasGroups, sparesOtherPorts: true };
      const tables = renderVmTables(gated.storage, networks, version, form);
      const changes = [...renderLeaseChange([], leased), ...renderLibvirtUserChange(null, gated.libvirtUser)];
      await this.#nft.run(`${[tables, ...changes, ...this.#allowUnmanaged()].join("\n")}\n`);
      this.#hasGroups = hasGroups;
      this.#isDamaged = false;
      return;
    }
    const lines = [...renderStorageChange(storageIn(inet), storageKeys(gated.storage))];
    const form = formOf(bridge);
    this.#hasGroups = form.hasGroups;
    if (needsGroups !== form.hasGroups || !form.sparesOtherPorts)
      lines.push(renderBridgeChange({ hasGroups: needsGroups, sparesOtherPorts: true }));
    const found = versionOf(inet);
    if (found < TableVersion.networks && version >= TableVersion.networks)
      lines.push(renderNetworkAddition());
    if (found < TableVersion.leases && version >= TableVersion.leases) lines.push(renderLeaseAddition());
    if (found === TableVersion.leases) lines.push(renderOrphanChange());
    if (found < TableVersion.heldAttempts && version === TableVersion.heldAttempts)
      lines.push(renderHoldAddition());
    lines.push(
      ...renderNetworkChange(networksIn(inet), networks),
      ...renderLeaseChange(leasedIn(inet), leased),
      ...renderLibvirtUserChange(inet?.libvirtUser ?? null, gated.libvirtUser),
    );
    // Quorate never adds an element without a timeout, so another program added this one.
    if ([...tapsIn(bridge), ...elements(inet, "user")].some(isEndless))
      lines.push(...this.#flushAll(), ...this.#allowUnmanaged());
    else {
      const users = elements(inet, "user").map(({ key }) => Number(key));
      const before = users.filter((user) => !isVmUser(user));
      const gone = before.filter((user) => !gated.unmanagedUsers.includes(user));
      if (gone.length > 0) lines.push(`delete element inet quorate_machines user { ${gone.join(", ")} }`);
      lines.push(...this.#allowUnmanaged(before));
    }
    if (lines.length > 0) await this.#nft.run(`${lines.join("\n")}\n`);
    else this.#found = this.#openings(bridge, inet).open;
    this.#hasGroups = needsGroups;
  }

  permit(permit: NewPermit): Promise<FilterAnswer> {
    return this.#nft.transact([createPermit(permit)]);
  }

  async commit(
    permitNumber: number,
    openings: readonly SelectedOpening[],
    timeoutMs: number,
    next: NewPermit | null,
  ): Promise<FilterAnswer> {
    const byTimeout = Map.groupBy(openings, ({ endless, graceMs }) =>
      endless ? `${ENDLESS_DAYS}d` : `${timeoutMs + graceMs}ms`,
    );
    const open = ([timeout, these]: [string, SelectedOpening[]]): readonly string[] => {
      const withNetwork = these.filter(({ network }) => network).map(({ gatedVm }) => gatedVm);
      const taps = withNetwork.flatMap(tapsOf);
      const withStorage = these.filter(({ storage }) => storage).map(({ gatedVm }) => gatedVm);
      return [
        ...addOpen([...taps, ...withStorage.map(storageLinkOf)], withStorage.map(userOf), timeout),
        ...this.#openGroups(withNetwork, timeout),
        ...this.#hooks.open(taps, timeout),
      ];
    };
    const leased = openings.filter(({ endless }) => !endless);
    const hooked = this.#hooks.elements(leased.flatMap(({ gatedVm }) => tapsOf(gatedVm)));
    const hasGroups = this.#hasGroups;
    const answer = await this.#nft.transact([
      `delete element bridge quorate_machines permit { ${permitNumber} }`,
      // An extension in flight would give an end to an opening that has just become endless.
      ...(leased.length < openings.length ? [REVOKE_PERMITS] : []),
      ...(next === null ? [] : [createPermit(next)]),
      ...this.#flushAll(),
      ...this.#hooks.flush(),
      ...[...byTimeout].flatMap(open),
      ...this.#allowUnmanaged(),
    ]);
    if (answer.kind === "done") this.#onRenewed?.((wanted) => elementsOf(wanted, leased, hooked, hasGroups));
    return answer;
  }

  closeGate(vmNames?: readonly string[]): Promise<FilterAnswer> {
    if (vmNames === undefined)
      return this.#nft.transact([
        ...this.#flushAll(),
        ...this.#hooks.flush(),
        ...this.#allowUnmanaged(),
        REVOKE_PERMITS,
      ]);
    const gatedVms = this.#gated.gatedVms.filter(({ vm }) => vmNames.includes(vm));
    const taps = [...gatedVms.flatMap(tapsOf), ...gatedVms.map(storageLinkOf)];
    const users = gatedVms.map(userOf);
    // nft cannot delete an element that may have expired, so it is added first. The transaction is atomic, so that
    // opens nothing.
    return this.#nft.transact([
      ...addOpen(taps, users, "1s"),
      ...this.#hooks.close(taps),
      ...this.#openGroups(gatedVms, "1s").flatMap((add) => [
        add,
        `delete element ${GROUPS} { ${users.join(", ")} }`,
      ]),
      ...(taps.length === 0
        ? []
        : [`delete element bridge quorate_machines tap { ${quoted(taps).join(", ")} }`]),
      ...(users.length === 0 ? [] : [`delete element inet quorate_machines user { ${users.join(", ")} }`]),
      REVOKE_PERMITS,
    ]);
  }

  async read(): Promise<VmReading> {
    const bridge = await this.#list("bridge");
    const inet = await this.#list("inet");
    const ports = await this.#hooks.read();
    const differences = [
      ...ports.differences,
      ...(await this.#differences("bridge", bridge)),
      ...(await this.#differences("inet", inet)),
    ];
    const storage = storageKeys(this.#gated.storage);
    if (inet !== undefined && storageIn(inet).join() !== storage.join()) {
      differences.push("table inet quorate_machines does not hold exactly the storage");
    }
    if (inet !== undefined && renderNetworkChange(networksIn(inet), gatedNetworks(this.#gated)).length > 0) {
      differences.push("table inet quorate_machines does not hold exactly the networks");
    }
    if (
      inet !== undefined &&
      renderLeaseChange(leasedIn(inet), leasedUsersOf(this.#gated.gatedVms)).length > 0
    ) {
      differences.push("table inet quorate_machines does not list exactly the VMs that need a lease");
    }
    if (inet !== undefined && inet.libvirtUser !== this.#gated.libvirtUser)
      differences.push("table inet quorate_machines does not refuse exactly libvirt's user");
    const { isEndless: endless, ...openings } = this.#openings(bridge, inet, ports.open);
    if (endless) differences.push("the gate of a VM is open without an end");
    return { differences, ...openings };
  }

  #openings(bridge: Listing | undefined, inet: Listing | undefined, ports: readonly ListedElement[] = []) {
    const taps = [...tapsIn(bridge), ...ports].map((tap) => ({
      ...tap,
      key: tap.key.replaceAll('"', ""),
    }));
    const { gatedVms, unmanagedUsers } = this.#gated;
    const users = elements(inet, "user").filter(({ key }) => !unmanagedUsers.includes(Number(key)));
    return { isEndless: [...taps, ...users].some(isEndless), ...readOpenings(gatedVms, { taps, users }) };
  }

  async unload(): Promise<void> {
    await this.#nft.run(renderVmRemoval());
    this.#hasGroups = false;
    await this.#hooks.unload();
  }

  close(): Promise<void> {
    return this.#nft.close();
  }

  #flushAll(): readonly string[] {
    return this.#hasGroups ? [...FLUSH_ALL, `flush set ${GROUPS}`] : FLUSH_ALL;
  }

  #openGroups(gatedVms: readonly GatedVm[], timeout: string): readonly string[] {
    if (!this.#hasGroups || gatedVms.length === 0) return [];
    return [
      `add element ${GROUPS} { ${gatedVms.map((each) => `${userOf(each)} timeout ${timeout}`).join(", ")} }`,
    ];
  }

  /** Returns the commands that let unmanaged VMs through. Every renewal flushes the set, and so must add them again. */
  #allowUnmanaged(known: readonly number[] = []): readonly string[] {
    const users = this.#gated.unmanagedUsers.filter((user) => !known.includes(user));
    return addOpen([], users.map(String), UNMANAGED_TIMEOUT);
  }

  async #differences(table: VmTable, listing: Listing | undefined): Promise<string[]> {
    if (listing === undefined) return [`table ${table} quorate_machines is missing`];
    if (await this.#isOurs(table, listing)) return [];
    return [`table ${table} quorate_machines is not as it was written`];
  }

  async #isOurs(table: VmTable, listing: Listing | undefined): Promise<boolean> {
    if (listing === undefined) return false;
    const expected = expectedVmTable(table, versionOf(listing), formOf(listing));
    const verifier =
      this.#verifiers.get(expected) ?? new TableVerifier(this.#nft, "quorate_machines", () => expected);
    this.#verifiers.set(expected, verifier);
    return await verifier.isOurs(table, listing.skeleton);
  }

  async #list(table: VmTable): Promise<Listing | undefined> {
    const name = `${table} quorate_machines`;
    const content =
      table === "inet"
        ? await this.#nft.listWithout(name, FLOW_SETS)
        : await this.#nft.list(name).then((text) => (text === undefined ? undefined : splitListing(text)));
    return content === undefined
      ? undefined
      : { ...splitLibvirtUser(content.lines.join("\n")), sets: content.sets };
  }
}

/** Returns the elements of the `wanted` openings, as far as a renewal has added them. */
function elementsOf(
  wanted: readonly VmOpening[],
  renewed: readonly SelectedOpening[],
  hooked: GateElements["sets"][number],
  hasGroups: boolean,
): GateElements {
  const sets = [...Map.groupBy(wanted, graceMsOf)].flatMap(([graceMs, these]) =>
    setsOf(these, renewed, hooked, hasGroups).map((each) => (graceMs === 0 ? each : { ...each, graceMs })),
  );
  return { permitSet: "bridge quorate_machines permit", sets };
}

function setsOf(
  wanted: readonly VmOpening[],
  renewed: readonly SelectedOpening[],
  hooked: GateElements["sets"][number],
  hasGroups: boolean,
): GateElements["sets"] {
  const byName = new Map(wanted.map((opening) => [opening.vm, opening]));
  const vmsWith = (part: "network" | "storage") =>
    renewed.filter((each) => each[part] && byName.get(each.gatedVm.vm)?.[part]).map(({ gatedVm }) => gatedVm);
  const taps = quoted(vmsWith("network").flatMap(tapsOf));
  const withStorage = vmsWith("storage");
  return [
    { set: "bridge quorate_machines tap", keys: [...taps, ...quoted(withStorage.map(storageLinkOf))] },
    { set: "inet quorate_machines user", keys: withStorage.map(userOf) },
    ...(hasGroups ? [{ set: GROUPS, keys: vmsWith("network").map(userOf) }] : []),
    { set: hooked.set, keys: hooked.keys.filter((tap) => taps.includes(tap)) },
  ];
}

function createPermit({ number, timeoutMs }: NewPermit): string {
  return `create element bridge quorate_machines permit { ${number} timeout ${timeoutMs}ms }`;
}

function addOpen(taps: readonly string[], users: readonly string[], timeout: string): readonly string[] {
  const timed = (keys: readonly string[]): string =>
    keys.map((key) => `${key} timeout ${timeout}`).join(", ");
  return [
    ...(taps.length === 0 ? [] : [`add element bridge quorate_machines tap { ${timed(quoted(taps))} }`]),
    ...(users.length === 0 ? [] : [`add element inet quorate_machines user { ${timed(users)} }`]),
  ];
}

function quoted(taps: readonly string[]): readonly string[] {
  return taps.map((tap) => `"${tap}"`);
}

function versionFor(networks: NetworkElements, { leased }: LeasedUsers): TableVersion {
  if (leased.length > 0) return TableVersion.heldAttempts;
  return needsNetworks(networks) ? TableVersion.networks : TableVersion.basic;
}

function gatedNetworks({ gatedVms, networks }: GatedResources): NetworkElements {
  return networkElements(networks, confinedUsersOf(gatedVms));
}

function isEndless({ remainingUs }: ListedElement): boolean {
  return remainingUs === Number.POSITIVE_INFINITY;
}
