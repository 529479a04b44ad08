/** The image files on the hosts' own disks, and the check that a guest only ever uses the one with all its writes (INV-12). */
import type { DiskMove, NodeId, PlacementName, VmRecord } from "@quorate/contracts";
import { samePlacement, type VmStep } from "@quorate/core-vm";
import type { Violate } from "../options.ts";

/** Whose disk has an image. A move can also put it onto NFS, where every host finds it. */
type Place = NodeId | "nfs";

export interface LocalImage {
  readonly id: number;
  readonly path: string;
  readonly place: Place;
  /** Counts the guest's runs that have written to it. It is null until a copy is complete. */
  version: number | null;
  /** The move whose marker the file still has. */
  createdFor?: PlacementName | undefined;
}

/** A disk has the same path on every host, which leaves only the records to tell its copies apart. */
function pathOf(definition: string): string {
  return `/${definition.replaceAll(/ (moved|nfs|edit)-\S+/g, "")}`;
}

export class LocalImages {
  private readonly files = new Map<Place, Map<string, LocalImage>>();
  /** The version of each disk that has all writes. */
  private readonly newest = new Map<string, number>();
  private nextId = 1;
  private readonly violate: Violate;

  constructor(violate: Violate) {
    this.violate = violate;
  }

  private on(place: Place): Map<string, LocalImage> {
    return this.files.getOrInsert(place, new Map());
  }

  /** The image that this move has created on its target. */
  arriving(node: NodeId, move: DiskMove | undefined): LocalImage | undefined {
    return move && this.on(move.nfs === undefined ? node : "nfs").get(move.images[0]?.to ?? "");
  }

  /** Returns the image from which a VM starts, if it has a local disk. A new disk is where it is first used. */
  open(node: NodeId, record: VmRecord): LocalImage | undefined {
    const { definition, storage, snapshot } = record;
    const path = pathOf(definition);
    if ((storage !== "local" && !this.on("nfs").has(path)) || snapshot != null) return undefined;
    if (!this.newest.has(path)) {
      this.newest.set(path, 0);
      this.on(node).set(path, { id: this.nextId++, path, place: node, version: 0 });
    }
    const image = this.find(node, record) ?? { id: 0, path, place: node, version: null };
    this.write(node, image);
    return image;
  }

  /** A definition that was stored at the end of a move onto NFS follows the disk there. */
  find(node: NodeId, { definition }: VmRecord): LocalImage | undefined {
    const path = pathOf(definition);
    return (definition.includes(" nfs-") ? undefined : this.on(node).get(path)) ?? this.on("nfs").get(path);
  }

  /** The guest runs on this image. */
  write(node: NodeId, image: LocalImage | undefined): void {
    if (image === undefined) return;
    const newest = this.newest.get(image.path) ?? 0;
    if (this.on(image.place).get(image.path) !== image)
      this.violate("INV-12", `node ${node} runs a guest on ${image.path}, which is deleted there`);
    else if (image.version !== newest)
      this.violate(
        "INV-12",
        `node ${node} runs a guest on a copy of ${image.path} that lacks its last writes`,
      );
    image.version = newest + 1;
    this.newest.set(image.path, image.version);
  }

  /** What the source and the command's plan would say. Returns undefined unless the VM runs on the image of its definition. */
  planMove(
    image: LocalImage | undefined,
    { definition, storages }: VmRecord,
    isOntoNfs: boolean,
  ): DiskMove | undefined {
    if (image?.path !== pathOf(definition) || image.place === "nfs") return undefined;
    const { path, id } = image;
    const file = { target: "vda", from: path, to: path, fileId: String(id), format: "qcow2" as const };
    const digests = { from: definition, to: `${definition} ${isOntoNfs ? "nfs" : "moved"}-${this.nextId++}` };
    const images = [{ ...file, sizeBytes: 1, usedBytes: 1 }];
    return {
      images,
      media: [],
      definition: digests,
      storages,
      ...(isOntoNfs && { nfs: { marks: [], gated: true } }),
    };
  }

  /** Returns false if a path is taken. */
  create(node: NodeId, createdFor: PlacementName, { images, nfs }: DiskMove): boolean {
    const place = nfs === undefined ? node : "nfs";
    if (images.some(({ to }) => this.on(place).has(to))) return false;
    for (const { to: path } of images)
      this.on(place).set(path, { id: this.nextId++, path, place, version: null, createdFor });
    return true;
  }

  cleanUp(node: NodeId, step: VmStep & { kind: "settle-arrival" | "delete-images" }): void {
    for (const image of [...this.on(node).values(), ...this.on("nfs").values()]) {
      if (step.kind === "delete-images") {
        if (step.images.some(({ fileId }) => fileId === String(image.id))) this.delete(node, image);
      } else if (samePlacement(image.createdFor, step.placement)) {
        image.createdFor = undefined;
        if (!step.isKept) this.delete(node, image);
      }
    }
  }

  private delete(node: NodeId, { path, place }: LocalImage): void {
    this.on(place).delete(path);
    if (![...this.files.values()].some((each) => each.get(path)?.version === this.newest.get(path)))
      this.violate("INV-12", `node ${node} deletes the only copy of ${path} that has its last writes`);
  }

  /** Describes each disk of which these hosts have more than one copy. */
  leftovers(nodes: readonly NodeId[]): string[] {
    return [...this.newest.keys()].flatMap((path) => {
      const having = nodes.filter((node) => this.on(node).has(path));
      return having.length > 1 ? `nodes ${having.join(" and ")} have a copy of ${path}` : [];
    });
  }
}
