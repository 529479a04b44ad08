/** Chooses the rings of a new cluster for which the user has named none. */
import { evaluateSpec } from "../cluster.ts";
import type { ClusterSpec, Finding, Hosts } from "../spec.ts";
import { suitableNetworks, unusedNetworks } from "./unused.ts";

/** A cluster that has begun keeps its rings, and so does one from a file. */
export function withDefaultRings(spec: ClusterSpec, hosts: Hosts): ClusterSpec {
  const { cluster } = evaluateSpec(spec, hosts);
  if (spec.rings !== null || spec.file !== null || cluster === null || cluster.hasBegun) return spec;
  return { ...spec, rings: suitableNetworks(unusedNetworks(cluster, hosts)), areRingsOptional: true };
}

/**
 * Drops the optional rings that have failed their probe, and replaces the findings of each by one note. `lasting` are
 * those of the findings that no opening of ports will settle.
 */
export function withoutFailedRings(
  spec: ClusterSpec,
  findings: readonly Finding[],
  lasting = findings,
): { spec: ClusterSpec; findings: Finding[] } {
  if (spec.areRingsOptional !== true || spec.rings === null) return { spec, findings: [...findings] };
  const failureOf = (ring: number | undefined) =>
    lasting.find((finding) => ring !== undefined && finding.ring === ring);
  const notes = spec.rings.flatMap((network, index): Finding[] => {
    const failure = failureOf(index + 1);
    if (failure === undefined) return [];
    const { code, host, what, remedy } = failure;
    return [{ code, host, what: `${what}, so ${network} does not become a ring`, remedy, isFatal: false }];
  });
  return {
    spec: { ...spec, rings: spec.rings.filter((_, index) => failureOf(index + 1) === undefined) },
    findings: [...findings.filter(({ ring }) => failureOf(ring) === undefined), ...notes],
  };
}
