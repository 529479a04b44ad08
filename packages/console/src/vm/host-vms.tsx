import type { HostNames } from "@quorate/contracts/host-names";
import type { VmLine } from "@quorate/queries";
import { currentCopies } from "@quorate/queries/copy-texts";
import { memoryText, plural } from "../format.ts";
import { Mark } from "../mark.tsx";
import { memo } from "../memo.ts";
import { pageLink, vmLink } from "../route.ts";
import { healthOf, stateOf, TONES_WORST_FIRST, toneOfVm } from "./state.ts";

/** With more VMs than this, a host shows one small tile for each, and lists only those that stand out. */
const LISTED_AT_MOST = 10;
const OUTSTANDING_AT_MOST = 4;

interface VmProps {
  here: number | null;
  /** Whether the page's data is recent enough to be shown. */
  isKnown: boolean;
  hosts: HostNames;
}

/** Shows the VMs of one host. */
export const HostVms = memo(({ lines, ...props }: VmProps & { lines: readonly VmLine[] }) => {
  const { here, isKnown, hosts } = props;
  const isMany = lines.length > LISTED_AT_MOST;
  const listed = isMany ? outstanding(isKnown ? lines : []) : lines;
  const all = pageLink("vms", here === null ? { show: "stopped" } : { host: String(here) });
  return (
    <>
      {isMany && (
        // The link below leads the keyboard and a screen reader to the same VMs.
        <div class="tiles" aria-hidden="true">
          {lines.map((line) => (
            <Tile key={line.vm} line={line} isKnown={isKnown} hosts={hosts} />
          ))}
        </div>
      )}
      {listed.length > 0 && (
        <ul class="machines">
          {listed.map((line) => (
            <VmItem key={line.vm} line={line} {...props} />
          ))}
        </ul>
      )}
      {isMany && <a href={all}>All {plural(lines.length, "VM")}</a>}
    </>
  );
});

function outstanding(lines: readonly VmLine[]): VmLine[] {
  const byTone = Map.groupBy(lines, toneOfVm);
  const tones = TONES_WORST_FIRST.filter((tone) => tone !== "good" && tone !== "off");
  return tones.flatMap((tone) => byTone.get(tone) ?? []).slice(0, OUTSTANDING_AT_MOST);
}

const Tile = memo(({ line, isKnown, hosts }: Omit<VmProps, "here"> & { line: VmLine }) => (
  <a
    class={isKnown ? toneOfVm(line) : "unknown"}
    href={vmLink(line.vm)}
    title={`${line.vm}: ${isKnown ? stateOf(line, hosts) : "unknown"}`}
    tabIndex={-1}
  />
));

const VmItem = memo(({ line, here, isKnown, hosts }: VmProps & { line: VmLine }) => (
  <li>
    <a class="machine" href={vmLink(line.vm)}>
      <Mark tone={isKnown ? toneOfVm(line) : "unknown"} label={isKnown ? line.state : "unknown"} />
      <span class="name">{line.vm}</span>
      <span class="faint">{isKnown ? noteOf(line, here, hosts) : "unknown"}</span>
    </a>
  </li>
));

function noteOf(line: VmLine, here: number | null, hosts: HostNames): string {
  if (line.movingTo === here && here !== null && line.state !== "unknown")
    return `comes from ${line.node === null ? "an unknown host" : hosts.of(line.node)}`;
  const state = stateOf(line, hosts);
  if (state !== "running") return state;
  const health = healthOf(line);
  if (health !== null && health.tone !== "good") return health.text;
  if (line.troubles.length > 0) return "needs attention";
  const copies = line.replication === undefined ? null : currentCopies(line.replication).length;
  return copies === null || copies === 2 ? memoryText(line.memoryMib) : `${copies} of 2 copies`;
}
