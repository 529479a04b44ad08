/**
 * The storage test bed slows all of its clocks down alike, with libfaketime. At full speed an emulated host spends most of
 * its CPU time on timers, and misses the fixed timeouts of NATS and systemctl as soon as the computer is busy.
 */
import { z } from "zod";

/** A fast computer can do with 3, which shortens every wait. */
export const SLOWDOWN = z.coerce.number().min(1).default(4).parse(process.env["QUORATE_LAB_SLOWDOWN"]);

/** The emulated hosts exist only on x86-64. */
const FAKETIME_LIBRARY = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1";

/** The environment that slows down a process. In QEMU it slows the guest's timers, by which its kernel calibrates the TSC. */
export function slowTimeVariables(): string[] {
  return [`LD_PRELOAD=${FAKETIME_LIBRARY}`, `FAKETIME=+0 x${1 / SLOWDOWN}`, "FAKETIME_DONT_FAKE_MONOTONIC=0"];
}

/** Converts a duration on this computer's clock to the test bed's. */
export function inBedTime(realMs: number): number {
  return Math.round(realMs / SLOWDOWN);
}
