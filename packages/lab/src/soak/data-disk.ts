/** The disk that the soak test moves between two VMs. Pure. */
import { guestOf as labGuest } from "../guest/guests.ts";
import { guestOf, type View } from "./world.ts";

/** This guest is never defined. Its disk is the data disk, which is in the owner's definition. */
export const DATA_GUEST = labGuest(4);
export const [OWNER, BORROWER] = ["vm2", "vm3"];

export function hasDataDisk(guest: string, { hosts }: View): boolean {
  return hosts.some(({ disks }) =>
    disks.some(({ domain, source }) => guestOf(domain) === guest && source === DATA_GUEST.name),
  );
}
