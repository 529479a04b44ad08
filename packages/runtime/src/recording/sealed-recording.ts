import { hash } from "node:crypto";
import { QUORATE_VERSION } from "../version.ts";

/** The version of the recording format, including the cores' states. Recordings of any other version are rejected. */
export const RECORDING_FORMAT = 8;

export interface RecordingOrigin {
  cluster: string;
  recordedAt: string;
  /** The services that did not answer, and why. */
  missing: { node: number; service: string; why: string }[];
}

/** Builds a gzipped recording file from a header, the services' recordings (whole lines) and a digest of both. */
export function sealRecording(origin: RecordingOrigin, services: readonly string[]): Uint8Array {
  const first = { kind: "recording", format: RECORDING_FORMAT, version: QUORATE_VERSION, ...origin };
  const body = `${JSON.stringify(first)}\n${services.join("")}`;
  const sha256 = hash("sha256", body);
  const seal = { kind: "seal", lines: body.split("\n").length - 1, sha256 };
  // zlib is loaded lazily, because most processes never write a recording.
  const { gzipSync } = process.getBuiltinModule("node:zlib");
  return gzipSync(`${body}${JSON.stringify(seal)}\n`, { level: 1 });
}
