/** A copy leaves this much free, because a host whose disk is full cannot store its votes. */
const RESERVE_BYTES = 512 * 1024 ** 2;

/** Says what is lacking, in words that follow a directory or a host. Returns null if there is room. */
export function lackOfRoom(freeBytes: number, neededBytes: number): string | null {
  if (freeBytes >= neededBytes + RESERVE_BYTES) return null;
  return `has ${sizeText(freeBytes)} free, and needs ${sizeText(neededBytes)} plus a reserve of ${sizeText(RESERVE_BYTES)} (other copies count with their full size)`;
}

function sizeText(bytes: number): string {
  const mib = bytes / 1024 ** 2;
  return mib < 10 * 1024 ? `${Math.round(mib)} MiB` : `${(mib / 1024).toFixed(1)} GiB`;
}
