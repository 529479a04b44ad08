/**
 * Copies what libvirt does not in a move with disks: media, and the images of a stopped VM (ADR 117). One file after the
 * other goes from qemu-img through a pair of relays to qemu-nbd, so neither this process nor the bus carries any data.
 */
import { addAbortListener } from "node:events";
import {
  createdPaths,
  dataMibOf,
  type DiskMove,
  FILE_SURVEY_LIMIT_MS,
  type MigrationProgress,
  type PlacementName,
  QuorateError,
  type VmId,
} from "@quorate/contracts";
import { awaitsDisks, samePlacement, type VmHostState, type VmStep } from "@quorate/core-vm";
import { type DiskHolds, imageNameOf, type MoveSource, type MoveTarget } from "@quorate/host/resources";
import type { Account, Bus, BusSubscription, RequestBody } from "@quorate/runtime";
import { newMigrationRelay, startSourceRelay, startTargetRelay, withRelayFailure } from "./relay.ts";

const SERVICE = "failover-actuator";
const MIB = 2 ** 20;
const PROGRESS_MS = 1000;
const FILE_COPY = { connections: 2, isFileCopy: true } as const;
const NO_MEMORY = {
  totalMib: 0,
  remainingMib: 0,
  sentMib: 0,
  round: 0,
  sentMibPerS: 0,
  dirtyMibPerS: 0,
  throttlePercent: 0,
};

interface FileCopiesOptions {
  readonly bus: Bus;
  readonly source: Pick<MoveSource, "send">;
  readonly target: MoveTarget;
  readonly holds: Pick<DiskHolds, "arrive">;
  readonly relayUser: Account | undefined;
  host(): Readonly<VmHostState>;
  /** Makes the core inspect the instances. */
  changed(): void;
  progressed(vm: VmId, progress: MigrationProgress): void;
  logFailure(error: unknown, what: string): void;
}

interface Arrival {
  readonly placement: PlacementName;
  readonly move: DiskMove;
  /** The VM's definition on this host, and its user. */
  readonly xml: string;
  readonly user: number;
}

interface Receiving extends Arrival {
  /** By path, for each file that was begun. Each call ends its server and relay. */
  readonly begun: Map<string, () => Promise<void>>;
  readonly complete: Set<string>;
}

export interface Sending {
  readonly address: string;
  readonly bandwidthMibPerS: number | undefined;
  /** The VM's definition on the source. */
  readonly definition: string;
  readonly signal: AbortSignal;
}

export class FileCopies {
  readonly #options: FileCopiesOptions;
  readonly #arrivals = new Map<VmId, Receiving>();

  constructor(options: FileCopiesOptions) {
    this.#options = options;
  }

  serve(): BusSubscription[] {
    const { bus } = this.#options;
    return [
      bus.serve(SERVICE, "machine-receive-file", (body) => this.#receive(body)),
      bus.serve(SERVICE, "machine-file-sent", (body) => this.#finish(body)),
    ];
  }

  /** Resolves with the time and the amount when the target has the files on disk. Throws QuorateError. */
  async send(
    { vm, to: node, target: placement }: VmStep & { kind: "migrate-instance" },
    move: DiskMove,
    { address, bandwidthMibPerS, definition, signal }: Sending,
  ): Promise<{ elapsedMs: number; sentMib: number }> {
    const { bus, source, relayUser, progressed } = this.#options;
    const media = move.media.flatMap((each) =>
      each.isCopied ? { ...each, name: rawNameOf(each.from), isMedium: true } : [],
    );
    const images =
      move.isStopped === true
        ? move.images.map((each) => ({
            ...each,
            name: imageNameOf(definition, each.target),
            isMedium: false,
          }))
        : [];
    const beganMs = performance.now();
    // The images count for a running VM too, so that libvirt's first figure is no step back.
    let leftBytes = [...media, ...move.images].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    let sentBytes = 0;
    const sum = (more = 0) => ({
      elapsedMs: Math.round(performance.now() - beganMs),
      sentMib: Math.round((sentBytes + more) / MIB),
    });
    for (const { to: path, sizeBytes, ...image } of [...media, ...images]) {
      const [order, file] = [newMigrationRelay(address), { vm, placement, path }];
      const asked = bus.request(
        SERVICE,
        "machine-receive-file",
        node,
        { ...file, relay: order },
        FILE_SURVEY_LIMIT_MS,
      );
      const { port } = await unlessAborted(asked, signal);
      const relay = await startSourceRelay(order, port, relayUser, { ...FILE_COPY, bandwidthMibPerS });
      let percent = 0;
      leftBytes -= sizeBytes;
      const timer = setInterval(() => {
        const { elapsedMs, sentMib } = sum(relay.sentBytes());
        // Zeros are read but not sent, and a percent of a large disk takes long. Either figure alone could seem to stall.
        const ofFile = Math.max(0, sizeBytes - relay.sentBytes()) * (1 - percent / 100);
        const disks = {
          totalMib: dataMibOf(move),
          sentMib,
          differingMib: Math.ceil((leftBytes + ofFile) / MIB),
        };
        progressed(vm, { ...NO_MEMORY, elapsedMs, disks });
      }, PROGRESS_MS);
      try {
        await source.send(
          image,
          { address: order.loopback, port, signal },
          (now) => (percent = Math.max(percent, now)),
        );
        await unlessAborted(
          bus.request(SERVICE, "machine-file-sent", node, file, FILE_SURVEY_LIMIT_MS),
          signal,
        );
        sentBytes += relay.sentBytes();
      } catch (error) {
        throw withRelayFailure(error, relay.failure(), "disks");
      } finally {
        clearInterval(timer);
        relay.close();
      }
    }
    return sum();
  }

  /** Call this when the files have been created. */
  expect(vm: VmId, arrival: Arrival): void {
    this.#arrivals.set(vm, { ...arrival, begun: new Map(), complete: new Set() });
  }

  async forget(vm: VmId): Promise<void> {
    const ends = [...(this.#arrivals.get(vm)?.begun.values() ?? [])];
    this.#arrivals.delete(vm);
    await Promise.all(ends.map((end) => end()));
  }

  #awaited(vm: VmId, placement: PlacementName): Receiving {
    const arrival = this.#arrivals.get(vm);
    if (arrival === undefined || !samePlacement(arrival.placement, placement)) throw interrupted();
    if (!awaitsDisks(this.#options.host(), vm, placement)) throw interrupted();
    return arrival;
  }

  async #receive({ vm, placement, path, relay: order }: RequestBody<typeof SERVICE, "machine-receive-file">) {
    const { target, relayUser, logFailure } = this.#options;
    const { user } = this.#awaited(vm, placement);
    const relay = await startTargetRelay(order, relayUser, undefined, { ...FILE_COPY, vmUser: user });
    try {
      const server = { address: order.loopback, port: relay.port };
      this.#awaited(vm, placement);
      await target.restrictPort(placement, { ...server, user: relay.user });
      const { move, begun } = this.#awaited(vm, placement);
      // A second copy would not overwrite what the first has written where the source has a hole by now.
      if (begun.has(path) || !createdPaths(move).includes(path)) throw interrupted();
      const ended = new AbortController();
      const served = target
        .serve(placement, move, path, user, { ...server, signal: ended.signal })
        .catch((error: unknown) => ended.signal.aborted || logFailure(error, `${path} was not received`))
        .finally(() => relay.close());
      begun.set(path, async () => {
        ended.abort();
        await served;
      });
      return { port: relay.port };
    } catch (error) {
      relay.close();
      throw error;
    }
  }

  async #finish({ vm, placement, path }: RequestBody<typeof SERVICE, "machine-file-sent">) {
    const { target, holds, changed } = this.#options;
    const { move, xml, user, begun, complete } = this.#awaited(vm, placement);
    const end = begun.get(path);
    if (end === undefined) throw interrupted();
    await end();
    await target.publishMedium(placement, move, path, user);
    complete.add(path);
    if (move.isStopped !== true || complete.size < createdPaths(move).length) return {};
    // The core may have begun to delete the files meanwhile.
    this.#awaited(vm, placement);
    holds.arrive(vm, xml);
    changed();
    return {};
  }
}

/** A medium is copied byte for byte, whatever its format. */
function rawNameOf(filename: string): string {
  return `json:${JSON.stringify({ driver: "raw", file: { driver: "file", filename } })}`;
}

function interrupted(): QuorateError {
  return new QuorateError("MIGRATION_REFUSED", "The copy of its files was interrupted.", "Try again.");
}

/** A target that has died never answers, and a cancellation must not wait for the request's time limit. */
async function unlessAborted<Result>(request: Promise<Result>, signal: AbortSignal): Promise<Result> {
  const aborted = Promise.withResolvers<never>();
  const listener = addAbortListener(signal, () => aborted.reject(interrupted()));
  return await Promise.race([request, aborted.promise]).finally(() => listener[Symbol.dispose]());
}
