/**
 * Selects the journal and the decision that best explain an incident. Each host has its own journal, and what happened
 * to one host may have gone unnoticed by all others.
 */
import type { JournalRow } from "@quorate/journal-file";
import { type Incident, vmFailuresIn } from "../incidents/incidents.ts";
import { isElection } from "../incidents/rows.ts";
import { headlineOf, INCIDENT_FROM, REPORTED_FROM, severitiesOf } from "./headlines.ts";
import type { History, IncidentView, Journal } from "./journal.ts";
import { isFirstOfBoot, roleAfter } from "./rows.ts";
import { sequelOf } from "./vm-sequel.ts";

export interface RatedView extends IncidentView {
  severity: number;
}

export class Views {
  readonly #history: History;
  readonly #severities: ReadonlyMap<JournalRow, number>;
  readonly #journals: ReadonlyMap<JournalRow, Journal>;

  constructor(history: History) {
    const { journals } = history;
    this.#history = history;
    this.#severities = new Map(journals.flatMap(({ rows }) => [...severitiesOf(rows)]));
    this.#journals = new Map(
      journals.flatMap((journal) => journal.rows.map((row) => [row, journal] as const)),
    );
  }

  /**
   * Returns all incidents, oldest first, and each failed VM by itself. This host's journal contributes those with a
   * severity of at least `least`. Other journals contribute only serious incidents, and not their own startup: the
   * hosts that lost them explain that better, and their account is added separately.
   */
  all(least: number): RatedView[] {
    const [own] = this.#history.journals;
    const counts = ({ node, rows, headline, severity }: RatedView) =>
      node === own?.node ? severity >= least : severity >= INCIDENT_FROM && !isFirstOfBoot(rows, headline);
    return this.#history.incidents
      .toReversed()
      .flatMap((incident) => {
        const ofVms = this.ofFailedVms(incident);
        return ofVms.length > 0 ? ofVms : (this.of(incident, incident.rows, counts) ?? []);
      })
      .sort((left, right) => timeOf(left) - timeOf(right));
  }

  /** Returns the most severe view that these rows of the incident give and that `counts`. On a tie this host's wins. */
  of(
    incident: Incident,
    rows: readonly JournalRow[],
    counts: (view: RatedView) => boolean,
  ): RatedView | null {
    if (incident.blackout !== null) return this.ofBlackout(incident);
    if (incident.kind === "shutdown")
      return { ...this.at(incident.first), severity: Number.POSITIVE_INFINITY };
    const important = rows.filter((row) => this.severityOf(row) >= REPORTED_FROM);
    const byJournal = Map.groupBy(important, (row) => this.#journals.get(row));
    return bestOf(
      this.#history.journals
        .flatMap((journal) => {
          const own = byJournal.get(journal)?.toSorted((left, right) => left.monoUs - right.monoUs) ?? [];
          const headline = headlineOf(own, this.#severities);
          return headline === null ? [] : this.at(headline);
        })
        .filter(counts),
    );
  }

  /** Every host gives the same answer about a blackout. The answer begins with the election that ended the blackout, if there was one. */
  ofBlackout({ rows, blackout, first }: Incident): RatedView {
    const election = rows.find((row) => isElection(row) && row.wallMs >= (blackout?.backMs ?? 0));
    return { ...this.at(election ?? blackout?.report ?? first), severity: Number.POSITIVE_INFINITY };
  }

  ofFailedVms(incident: Incident): RatedView[] {
    return [...vmFailuresIn(incident)].flatMap(([name, failures]) => {
      // Each new master records a crash loop again, which must not change its date.
      const repeats = failures.filter(({ code }) => code === "VM_CRASH_LOOP").slice(1);
      const headline = headlineOf(
        failures.filter((row) => !repeats.includes(row)),
        this.#severities,
      );
      if (headline === null) return [];
      const later = incident.rows
        .slice(incident.rows.indexOf(headline) + 1)
        .filter(({ facts }) => facts["vm"] === name);
      return { ...this.at(headline), severity: INCIDENT_FROM, ...sequelOf(name, headline, later) };
    });
  }

  at(headline: JournalRow): RatedView {
    const { node, rows } = this.#journals.get(headline) ?? { node: headline.node, rows: [headline] };
    const incident = this.#history.incidentOf(headline);
    return { node, rows, headline, incident, newMaster: null, severity: this.severityOf(headline) };
  }

  severityOf(row: JournalRow): number {
    return this.#severities.get(row) ?? 0;
  }
}

/** The loss of a host comes before what happens to a VM during the election. */
function timeOf({ incident, headline }: IncidentView): number {
  return (incident?.kind === "loss" ? incident.first : headline).wallMs;
}

/** Picks the most severe of several hosts' views of one incident. On a tie the first one wins. */
export function bestOf(views: readonly RatedView[]): RatedView | null {
  const [best] = views.toSorted((left, right) => right.severity - left.severity);
  if (best === undefined) return null;
  const won = views.find(({ node, headline }) => node !== best.node && roleAfter(headline) === "master");
  return { ...best, newMaster: won?.node ?? null };
}
