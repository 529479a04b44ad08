import type { GuestHealth } from "@quorate/contracts";

/** What a host has found out about the guest of one instance. A value is never modified. */
export interface HealthFacts {
  /** `unknown`: the guest was already running when the watch began, and has not been probed yet. */
  readonly state: GuestHealth["state"] | "unknown";
  /** The probe as text, or null for a guest that only has a `ready_after`. */
  readonly probe: string | null;
  /** When the boot or the present series of failed probes began. Time in which it could not be probed does not count. */
  readonly sinceUs: number;
  /** When the next probe is due. */
  readonly dueUs: number;
  /** The probe has passed since the guest booted, so `probe_timeout` applies instead of `probe_grace`. */
  readonly hasPassed: boolean;
  /** The boots that have followed each other within their grace time, without the guest becoming ready. */
  readonly boots?: { readonly firstUs: number; readonly lastUs: number };
  /** Until when the boot counts against `starts_per_node`. Only a start by Quorate does. */
  readonly countsUntilUs?: number | undefined;
  readonly isUnreachable?: boolean | undefined;
  /** It has counted as failed, and has not been ready since. */
  readonly hasFailed?: boolean;
  readonly why?: string | undefined;
  /** Why a failed probe does not justify a restart. It outlasts its cause, because the guest needs time to recover. */
  readonly exemption?: { readonly text: string; readonly untilUs: number } | undefined;
}

/** Something that libvirt reports about a guest whose process goes on. */
export interface GuestEvent {
  readonly vm: string;
  /** `watchdog-expired` is for a watchdog whose action neither resets, pauses nor ends the guest. */
  readonly what: "reboot" | "panic-reset" | "watchdog-reset" | "watchdog-expired";
}

/** The result of one probe. */
export interface ProbeResult {
  /** Null if the probe has passed. */
  readonly failure: string | null;
  /** Nothing came back from the guest's address, not even a refusal. */
  readonly isUnreachable?: boolean | undefined;
  /** Why the failure is not the guest's fault: a fault of this host, or a backup if the step asked to look for one. */
  readonly exemption?: string | undefined;
}
