/** The image files on the hosts' own disks, and the check that a guest only ever uses the one with all its writes (INV-12). */
import type { DiskMove, NodeId, PlacementName, VmRecord } from "@quorate/contracts";
import { samePlacement, type VmStep } from "@quorate/core-vm";
import type { Violate } from "../options.ts";

export interface LocalImage {
  readonly id: number;
  readonly path: string;
  /** Counts the guest's runs that have written to it. It is null until a copy is complete. */
  version: number | null;
  /** The move whose marker the file still has. */
  createdFor?: PlacementName | undefined;
}

/** A disk has the same path on every host, which leaves only the records to tell its copies apart. */
function pathOf(definition: string): string {
  return `/${definition.replaceAll(/ (moved|edit)-\S+/g, "")}`;
}

export class LocalImages {
  private readonly files = new Map<NodeId, Map<string, LocalImage>>();
  /** The version of each disk that has all writes. */
  private readonly newest = new Map<string, number>();
  private nextId = 1;
  private readonly violate: Violate;

  constructor(violate: Violate) {
    this.violate = violate;
  }

  on(node: NodeId): Map<string, LocalImage> {
    return this.files.getOrInsert(node, new Map());
  }

  /** Returns the image from which a VM starts, if it has a local disk. A new disk is where it is first used. */
  open(node: NodeId, { definition, storage, snapshot }: VmRecord): LocalImage | undefined {
    if (storage !== "local" || snapshot != null) return undefined;
    const path = pathOf(definition);
    if (!this.newest.has(path)) {
      this.newest.set(path, 0);
      this.on(node).set(path, { id: this.nextId++, path, version: 0 });
    }
    const image = this.on(node).get(path) ?? { id: 0, path, version: null };
    this.write(node, image);
    return image;
  }

  find(node: NodeId, { definition }: VmRecord): LocalImage | undefined {
    return this.on(node).get(pathOf(definition));
  }

  /** The guest runs on this image. */
  write(node: NodeId, image: LocalImage | undefined): void {
    if (image === undefined) return;
    const newest = this.newest.get(image.path) ?? 0;
    if (this.on(node).get(image.path) !== image)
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
  planMove(image: LocalImage | undefined, { definition, storages }: VmRecord): DiskMove | undefined {
    if (image?.path !== pathOf(definition)) return undefined;
    const { path, id } = image;
    const file = { target: "vda", from: path, to: path, fileId: String(id), format: "qcow2" as const };
    const digests = { from: definition, to: `${definition} moved-${this.nextId++}` };
    return { images: [{ ...file, sizeBytes: 1, usedBytes: 1 }], media: [], definition: digests, storages };
  }

  /** Returns false if a path is taken. */
  create(node: NodeId, createdFor: PlacementName, { images }: DiskMove): boolean {
    if (images.some(({ to }) => this.on(node).has(to))) return false;
    for (const { to: path } of images)
      this.on(node).set(path, { id: this.nextId++, path, version: null, createdFor });
    return true;
  }

  cleanUp(node: NodeId, step: VmStep & { kind: "settle-arrival" | "delete-images" }): void {
    for (const image of this.on(node).values()) {
      if (step.kind === "delete-images") {
        if (step.images.some(({ fileId }) => fileId === String(image.id))) this.delete(node, image);
      } else if (samePlacement(image.createdFor, step.placement)) {
        image.createdFor = undefined;
        if (!step.isKept) this.delete(node, image);
      }
    }
  }

  private delete(node: NodeId, { path }: LocalImage): void {
    this.on(node).delete(path);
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
