/** Decides which file systems are so nearly full that guests may soon pause. */
import type { LowSpace, VmId } from "@quorate/contracts";

/** A file to which a VM writes. */
export interface DiskFile {
  readonly path: string;
  readonly vm: VmId;
  readonly storage: string;
  readonly isLocal: boolean;
  /** It never grows beyond its size, so only its holes need space. */
  readonly hasFixedSize: boolean;
}

interface Space {
  readonly device: string;
  readonly freeBytes: number;
  readonly totalBytes: number;
  readonly holeBytes: number;
}

const MIB = 2 ** 20;
const LOW_SHARE = 0.05;
/** A twentieth of a large storage lasts for months. */
const LOW_BYTES = 50 * 1024 * MIB;
/** Without this margin, a guest that writes and trims would raise the warning over and over. */
const RECOVERED_FACTOR = 1.2;

/** `before` is the previous result. A file that is missing in `spaces` is not judged. */
export function lowSpaceOf(
  files: readonly DiskFile[],
  spaces: ReadonlyMap<string, Space>,
  before: readonly LowSpace[],
): LowSpace[] {
  const measured = files.flatMap((file) => {
    const space = spaces.get(file.path);
    return space === undefined ? [] : { ...file, ...space };
  });
  return [...Map.groupBy(measured, ({ device }) => device).values()].flatMap((all) => {
    const growing = all.filter(({ hasFixedSize, holeBytes }) => !hasFixedSize || holeBytes > 0);
    const neededBytes = growing.reduce(
      (sum, each) => sum + (each.hasFixedSize ? each.holeBytes : Infinity),
      0,
    );
    const wasLow = growing.some(({ path }) =>
      before.some(({ directory }) => directory === directoryOf(path)),
    );
    return [...Map.groupBy(growing, ({ storage }) => storage).values()].flatMap((ofStorage) => {
      const [first] = ofStorage;
      if (first === undefined) return [];
      const { storage, isLocal, path, freeBytes, totalBytes } = first;
      const lowBytes = Math.min(LOW_SHARE * totalBytes, LOW_BYTES) * (wasLow ? RECOVERED_FACTOR : 1);
      if (freeBytes >= Math.min(lowBytes, neededBytes)) return [];
      const [freeMib, totalMib] = [Math.floor(freeBytes / MIB), Math.floor(totalBytes / MIB)];
      const vms = [...new Set(ofStorage.map(({ vm }) => vm))].sort();
      return { storage, isLocal, directory: directoryOf(path), freeMib, totalMib, vms };
    });
  });
}

function directoryOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf("/")));
}
