import type { HostFacts } from "./inspect/facts.ts";
import type { Finding } from "./spec.ts";

/** Refuses a version for each feature that it lacks and that any of these hosts reports as in use. */
export function lackingFeatures(
  hosts: readonly (HostFacts | null)[],
  version: string,
  features: readonly string[],
): Finding[] {
  const inUse = hosts.flatMap((facts) => facts?.status?.featuresInUse ?? []);
  const lacking = inUse.filter(({ feature }) => !features.includes(feature));
  return [...new Map(lacking.map((use) => [use.message, use])).values()].map(({ message, remedy }) => ({
    code: "UNSAFE",
    host: null,
    what: `${message} Version ${version} does not support that.`,
    remedy,
    isFatal: true,
  }));
}

/** The features of the version to which all of these hosts would go back. */
export function featuresBefore(hosts: readonly (HostFacts | null)[]): string[] {
  const [first = [], ...others] = hosts.map((facts) => facts?.featuresBefore ?? []);
  return first.filter((feature) => others.every((features) => features.includes(feature)));
}
