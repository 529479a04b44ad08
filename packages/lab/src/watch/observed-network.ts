import type { LabLocation, LabRecord } from "../record.ts";

/** Hosts and a client on a switch: a lab, or a test bed with the same network. */
export type ObservedNetwork = {
  readonly place: LabLocation;
  record: () => LabRecord;
  switchPid: () => number;
  clientPid: () => number;
};
