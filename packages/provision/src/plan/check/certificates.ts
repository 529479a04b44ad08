/** Finds certificates of a running cluster that have expired or soon will. */
import { X509Certificate } from "node:crypto";
import type { AddFinding, InspectedHost } from "./host.ts";

const DAYS = 30;
const DAY_MS = 86_400_000;

/** Checks the cluster's own certificates. */
export function findCertificates({ host, facts }: InspectedHost, fault: AddFinding): void {
  const when = endSoon(facts.certificates, facts.clockAheadMs);
  if (when === null) return;
  const remedy =
    "Without a valid one the hosts cannot connect to each other. For new ones: quorate keys rotate";
  fault("KEY_INVALID", host, `has a certificate of the cluster that ${when}`, remedy);
}

/** Checks the operator's console certificate on every host that may become master and would then serve it. */
export function findConsoleCertificates(inspected: readonly InspectedHost[], note: AddFinding): void {
  const isUsed = inspected.some(({ facts }) => facts.consoleCertificate !== "");
  for (const { node, host, facts } of inspected) {
    if (!isUsed || node.prio === 0) continue;
    const when = endSoon(facts.consoleCertificate, facts.clockAheadMs);
    if (facts.consoleCertificate === "") {
      const remedy = "Copy console.crt and console.key to /etc/quorate there.";
      note("KEY_INVALID", host, "lacks the certificate that the console has on other hosts", remedy);
    } else if (when !== null) {
      const remedy = "Replace /etc/quorate/console.crt and console.key on every host.";
      note("KEY_INVALID", host, `has a certificate of the console that ${when}`, remedy);
    }
  }
}

/** Describes the first certificate that has expired or soon will. Returns null if there is none. */
function endSoon(pems: string, clockAheadMs: number): string | null {
  const all = pems.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  const lefts = all.map((pem) => endOf(pem) - (Date.now() + clockAheadMs));
  const leftMs = lefts.find((each) => each <= DAYS * DAY_MS);
  if (leftMs === undefined) return null;
  return leftMs < 0 ? "has expired" : `expires in ${Math.floor(leftMs / DAY_MS)} days`;
}

/** An unreadable certificate counts as never expiring, because reporting it is not this check's job. */
function endOf(pem: string): number {
  try {
    return Date.parse(new X509Certificate(pem).validTo);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
