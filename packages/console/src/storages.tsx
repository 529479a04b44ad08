import type { HostNames } from "@quorate/contracts/host-names";
import type { StorageLine, StorageList } from "@quorate/queries";
import { currentCopies } from "@quorate/queries/copy-texts";
import { FENCING_TEXTS, reachText, someOf, storageName, storageNotes } from "@quorate/queries/storage-texts";
import { useAnswer } from "./api.ts";
import { freshness } from "./feed.ts";
import { failureLine, hostNames } from "./hosts.ts";
import { Mark, type Tone } from "./mark.tsx";

const POLL_INTERVAL_MS = 3000;
/** With NBD or iSCSI each disk can be a storage of its own. Those with a problem come first. */
const ROWS_AT_MOST = 200;
const VMS_AT_MOST = 8;
const TONES_IN_ORDER: readonly Tone[] = ["bad", "warn", "unknown", "good", "off"];

/** Shows each storage, how it is fenced, which hosts reach it and which VMs use it. */
export function Storages() {
  const { answer, failure } = useAnswer<StorageList>("storages", null, POLL_INTERVAL_MS);
  const hosts = hostNames.value;
  return (
    <section class="card" aria-label="Storage">
      <h2>Storage</h2>
      {failure !== null && <p>{failureLine(failure, hosts)}</p>}
      {answer !== null && freshness.value !== "unknown" && <Listing list={answer} hosts={hosts} />}
      <footer>
        <code>quorate storage list</code>
      </footer>
    </section>
  );
}

function Listing({ list, hosts }: { list: StorageList; hosts: HostNames }) {
  const rank = (line: StorageLine) => TONES_IN_ORDER.indexOf(toneOf(line));
  const shown = list.storages.toSorted((left, right) => rank(left) - rank(right)).slice(0, ROWS_AT_MOST);
  const hidden = list.storages.length - shown.length;
  if (shown.length === 0 && list.unreadVms.length === 0) return <p>No managed VM has a disk.</p>;
  return (
    <>
      {storageNotes(list, hosts).map((note) => (
        <p key={note}>{note}</p>
      ))}
      <div class="scroll" tabIndex={0} role="region" aria-label="Storages">
        <table class="matrix">
          <thead>
            <tr>
              {["storage", "kind", "fencing", "reached by", "VMs"].map((title) => (
                <th key={title} scope="col">
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((line) => (
              <tr key={`${line.kind} ${line.fencing} ${line.node ?? line.name}`}>
                <th scope="row" class="wide">
                  {storageName(line, hosts)}
                </th>
                <td>{line.kind}</td>
                <td>{FENCING_TEXTS[line.fencing]}</td>
                <td>
                  <span class="ring">
                    <Mark tone={toneOf(line)} label="" /> {reachText(line, hosts)}
                  </span>
                </td>
                <td class="wide">{someOf(line.vms, VMS_AT_MOST) || "–"}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {hidden > 0 && <p class="faint">The command lists {hidden} more.</p>}
    </>
  );
}

function toneOf({ reach, copies }: StorageLine): Tone {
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
