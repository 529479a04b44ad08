/** The three hosts of array.sh, and what the scenarios do with their LUN 0. */
import { keyOf } from "../../src/storage/san/reservation-keys.ts";
import { CLUSTER, Host, shell, write } from "./hosts.ts";

export const [a, b, c] = [new Host("a", 1), new Host("b", 2), new Host("c", 3)];
export const writes = (host: Host) => host.paths(0).map(write);
export const key = (host: Host, number: number) => keyOf(CLUSTER, host.node, { term: 1, number });

/** Removes what an earlier scenario has left. */
export function clearLun(): void {
  shell(
    `sg_turs -n 5 ${a.path(0)} || true; sg_persist -n -o -I -S 1 ${a.path(0)}; sg_persist -n -o -C -K 1 ${a.path(0)}`,
  );
}

/** a holds the reservation, because it is the first to see that all have registered. */
export async function joinAll(): Promise<void> {
  clearLun();
  for (const host of [b, c, a, a]) await host.join(1);
}

export function setDelay(ms: number, lun = 0): void {
  const loop = shell(`losetup --noheadings --output NAME --associated /root/lun${lun}.img`);
  const table = `0 131072 delay ${loop} 0 0 ${loop} 0 ${ms}`;
  shell(`dmsetup reload lun${lun} --table '${table}'; dmsetup resume lun${lun}`);
}
