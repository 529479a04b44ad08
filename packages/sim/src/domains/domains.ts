import { type DomainTable, isSameJson, type SeenDomain } from "@quorate/contracts";
import {
  definitionSerial,
  desiredOf,
  type DomainOutcome,
  DomainsLoop,
  type DomainSources,
  type DomainStep,
  isAtWork,
  mayBeDefined,
  type VmsLoop,
  whyOutdated,
} from "@quorate/core-vm";
import type { LoopProcess } from "../processes/loop-process.ts";
import { afterMs } from "../records/requests.ts";
import type { VmKernel } from "../vm/kernel.ts";
import { type ChangeDeps, changeDomain, updateBaseline } from "./changes.ts";
import { hasOwnUser, uuidOfName } from "./texts.ts";

/** As in the real reader. */
const LIST_POLL_MS = 1000;
const COMMAND_MAX_MS = 60;

/** Runs the real loop for domains on the simulated libvirt, for one incarnation of the actuator. */
export class Domains {
  readonly loop: DomainsLoop;
  private readonly process: LoopProcess;
  private readonly vms: VmsLoop;
  private readonly kernel: VmKernel;
  private readonly deps: ChangeDeps;
  private table: DomainTable = { listed: null, live: new Map() };
  private known: Pick<DomainSources, "records" | "identities"> = { records: [], identities: new Map() };

  constructor(
    process: LoopProcess,
    vms: VmsLoop,
    kernel: VmKernel,
    deps: Pick<ChangeDeps, "checker" | "store">,
  ) {
    const { host } = process;
    this.process = process;
    this.vms = vms;
    this.kernel = kernel;
    this.deps = {
      ...deps,
      host,
      serialOf: (vm) => definitionSerial(desiredOf(vms.cluster.desired?.vms ?? {}, vm)),
      later: (vm, stage) => this.when(() => !kernel.hooked.has(vm), stage),
    };
    let timers = 0;
    this.loop = new DomainsLoop(vms.host.config.tokenUs, {
      recorder: host.world.recorderOf("vm-domains", host.id),
      nowUs: () => host.localUs(),
      wakeAfter: (delayUs, wake) => {
        const id = (timers += 1);
        afterMs(process, delayUs / 1000, () => id === timers && wake());
      },
      sources: () => this.sources(),
      select: () => {},
      begin: (step, answer) => this.begin(step, answer),
      unmanagedChanged: () => {},
      refusalsChanged: () => {},
      notify: (reasons) => {
        deps.checker.noteReasons(reasons);
        process.logReasons(reasons);
      },
      warn: (what, { code }) => host.world.log(() => `node ${host.id} domains ${what}: ${code}`),
    });
    const poll = () => this.read(() => afterMs(process, LIST_POLL_MS, poll));
    poll();
  }

  /** Tells whether libvirt no longer has the domain. */
  prepareHold(vm: string, then: (isReady: boolean) => void): void {
    this.whenCurrent(vm, (isCurrent) =>
      then(isCurrent && !mayBeDefined(this.process.host.disk.baselines.get(uuidOfName(vm)))),
    );
  }

  prepareRelease(vm: string, then: (isReady: boolean) => void): void {
    const { host } = this.process;
    this.whenCurrent(vm, (isCurrent) => {
      const stored = this.vms.inventory.find(vm);
      const isOwn =
        stored?.node === host.id && stored.record.wanted !== "undefined" && stored.record.hold === undefined;
      if (!isCurrent || !isOwn) return then(false);
      const isToRelease = this.vms.host.config.followsTools === true ? undefined : true;
      updateBaseline(host, { vm, uuid: uuidOfName(vm) }, { isToRelease, isPlain: undefined });
      then(true);
    });
  }

  private whenCurrent(vm: string, then: (isCurrent: boolean) => void): void {
    const { loop } = this;
    const uuid = uuidOfName(vm);
    loop.review({ force: true });
    this.read(() =>
      this.when(
        () => !isAtWork(loop.state, uuid),
        () => then(whyOutdated(loop.state, uuid) === null),
      ),
    );
  }

  private sources(): DomainSources {
    const { host, inventory, cluster } = this.vms;
    const records = inventory.all();
    if (records !== this.known.records) {
      const names = records.flatMap(({ record }) => (record.wanted === "undefined" ? [] : record.vm));
      this.known = {
        records,
        identities: new Map(names.map((name) => [name, { name, uuid: uuidOfName(name) }])),
      };
    }
    return {
      ...this.known,
      host,
      table: this.table,
      desired: cluster.desired?.vms ?? {},
      recordsRevision: cluster.desired,
      baselines: this.process.host.disk.baselines,
      unmanaged: [],
      catalogOf: () => null,
      gatingOf: () => "",
      isBusy: (vm) => this.kernel.hooked.has(vm),
    };
  }

  private begin(step: DomainStep, answer: (outcome: DomainOutcome) => void): void {
    const { deps } = this;
    if (step.kind === "read-list") return this.read(() => answer({ kind: "done" }));
    if (!("vm" in step)) return deps.later(step.name, () => answer(this.compare(step.name)));
    deps.later(step.vm, () =>
      changeDomain(deps, step, (outcome) => {
        deps.host.world.log(() => `node ${deps.host.id} domains ${step.kind} ${step.vm}: ${outcome.kind}`);
        answer(outcome);
        if (outcome.kind === "kept") deps.checker.expectReported(outcome.path);
      }),
    );
  }

  /** A running domain never differs from its definition here, so the comparison only completes a tool's start. */
  private compare(vm: string): DomainOutcome {
    const record = this.vms.host.vms[vm]?.record;
    if (record?.onlyByTool === true && record.started != null && this.kernel.instances.has(vm)) {
      const { definition, storage, gated, storages, started, placement: toolStart } = record;
      const [seen, next] = [
        { definition, started: started.definition },
        { definition, storage, gated, storages },
      ];
      this.vms.toHost({ kind: "runs", running: { vm, seen, next, started, toolStart } });
    }
    return { kind: "compared" };
  }

  private read(then: () => void): void {
    this.when(
      () => this.kernel.hooked.size === 0,
      () => {
        const listed = this.list();
        if (!isSameJson(listed, this.table.listed)) this.table = { ...this.table, listed };
        const live = [...this.kernel.instances].map(
          ([vm, { execution }]) => [vm, execution?.id ?? 0] as const,
        );
        if (!isSameJson(live, [...this.table.live])) this.table = { ...this.table, live: new Map(live) };
        this.loop.review();
        then();
      },
    );
  }

  private list(): SeenDomain[] {
    const { definitions, savedStates } = this.process.host.disk;
    const running = [...this.kernel.instances].flatMap(([name, { hold }]) =>
      hold === undefined ? name : [],
    );
    return [...new Set([...definitions.keys(), ...running])].sort().map((name) => {
      const digest = definitions.get(name);
      return {
        name,
        uuid: uuidOfName(this.kernel.instances.get(name)?.hasOtherUuid === true ? `other ${name}` : name),
        persistent: digest !== undefined,
        autostart: false,
        hasSavedState: savedStates.has(name),
        catalogStamp: "",
        ...(digest !== undefined && { definition: { digest, hasOwnUser: hasOwnUser(digest) } }),
      };
    });
  }

  private when(isReady: () => boolean, then: () => void): void {
    const waitMs = this.process.host.random("domains").between(1, COMMAND_MAX_MS);
    afterMs(this.process, waitMs, () => (isReady() ? then() : this.when(isReady, then)));
  }
}
