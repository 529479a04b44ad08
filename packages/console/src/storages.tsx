import type { HostNames } from "@quorate/contracts/host-names";
import type { StorageLine, StorageList } from "@quorate/queries";
import { currentCopies } from "@quorate/queries/copy-texts";
import { STORAGE_PROTECTIONS } from "@quorate/queries/device-texts";
import { reachText, storageName, storageNotes } from "@quorate/queries/storage-texts";
import { useAnswer } from "./api.ts";
import { freshness } from "./feed.ts";
import { Search } from "./filters.tsx";
import { hostFirst } from "./format.ts";
import { failureLine, hostNames } from "./hosts.ts";
import { Marked, type Tone } from "./mark.tsx";
import { at } from "./route.ts";
import { VmLinks } from "./vm/links.tsx";

const POLL_INTERVAL_MS = 3000;
/** With NBD or iSCSI each disk can be a storage of its own. Those with a problem come first. */
const ROWS_AT_MOST = 200;
const TONES_IN_ORDER: readonly Tone[] = ["bad", "warn", "unknown", "good", "off"];

/** Shows each storage, which hosts reach it, how it is protected and which VMs use it. */
export function Storages() {
  const { answer, failure } = useAnswer<StorageList>("storages", null, POLL_INTERVAL_MS);
  const hosts = hostNames.value;
  return (
    <section class="card" aria-label="Storage">
      <h1 tabIndex={-1}>
        Storage <span class="count">{answer?.storages.length}</span>
      </h1>
      {failure !== null && <p>{failureLine(failure, hosts)}</p>}
      {answer !== null && freshness.value !== "unknown" && <Listing list={answer} hosts={hosts} />}
      <footer>
        <code>quorate storage list</code>
      </footer>
    </section>
  );
}

function Listing({ list, hosts }: { list: StorageList; hosts: HostNames }) {
  if (list.storages.length === 0 && list.unreadVms.length === 0) return <p>No managed VM has a disk.</p>;
  const search = at("search").trim().toLowerCase();
  const wanted = list.storages.filter((line) =>
    [storageName(line, hosts), line.kind, ...line.vms].some((text) => text.toLowerCase().includes(search)),
  );
  const rank = (line: StorageLine) => TONES_IN_ORDER.indexOf(toneOf(line));
  const shown = wanted.toSorted((left, right) => rank(left) - rank(right)).slice(0, ROWS_AT_MOST);
  const notes = storageNotes(list, hosts);
  return (
    <>
      {notes.length > 0 && (
        <div class="notice warn">
          {notes.map((note) => (
            <p key={note}>{hostFirst(note)}</p>
          ))}
        </div>
      )}
      <form class="filters" onSubmit={(event) => event.preventDefault()}>
        <Search label="Search for a storage or a VM" />
      </form>
      <div class="scroll" tabIndex={0} role="region" aria-label="Storages">
        <table class="matrix full">
          <thead>
            <tr>
              {["Storage", "Kind", "Reached by", "Protection", "VMs"].map((title) => (
                <th key={title} scope="col">
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((line) => (
              <Row key={`${line.kind} ${line.fencing} ${line.node ?? line.name}`} line={line} hosts={hosts} />
            ))}
          </tbody>
        </table>
      </div>
      {wanted.length === 0 && <p>No storage matches.</p>}
      {wanted.length > shown.length && (
        <p class="faint">Search to see the other {wanted.length - shown.length}.</p>
      )}
    </>
  );
}

function Row({ line, hosts }: { line: StorageLine; hosts: HostNames }) {
  const { isEnough, text } = STORAGE_PROTECTIONS[line.fencing];
  return (
    <tr>
      <th scope="row" class="wide">
        {storageName(line, hosts)}
      </th>
      <td>{line.kind}</td>
      <td>
        <Marked tone={toneOf(line)} text={reachText(line, hosts)} />
      </td>
      <td class="wide">
        {line.kind === "replicated" && "replicated between two hosts; "}
        {isEnough ? text : <Marked tone="warn" text={text} />}
      </td>
      <td class="wide">{line.vms.length === 0 ? "–" : <VmLinks names={line.vms} />}</td>
    </tr>
  );
}

function toneOf(line: StorageLine): Tone {
  const tone = line.fullDisks === undefined ? toneOfReach(line) : "bad";
  return tone !== "bad" && line.lowSpace !== undefined ? "warn" : tone;
}

function toneOfReach({ reach, copies }: StorageLine): Tone {
  if (copies !== undefined) return toneOfCopies(copies);
  if (reach === null) return "off";
  if (reach.no.length > 0) return "bad";
  if (reach.partly.length > 0) return "warn";
  return reach.unknown.length > 0 ? "unknown" : "good";
}

function toneOfCopies(copies: NonNullable<StorageLine["copies"]>): Tone {
  const { length } = currentCopies({ copies });
  if (length > 0) return length === 1 ? "warn" : "good";
  if (copies.some(({ state }) => ["awaiting-restart", "switching", "preparing"].includes(state ?? "")))
    return "warn";
  return copies.some(({ state }) => state === null) ? "unknown" : "bad";
}
