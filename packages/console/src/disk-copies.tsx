import type { HostNames } from "@quorate/contracts/host-names";
import { copyStateText, sizeText } from "@quorate/queries/copy-texts";
import { freshness, machines } from "./feed.ts";
import { Mark, type Tone } from "./mark.tsx";

const TONES: Readonly<Record<string, Tone | undefined>> = {
  current: "good",
  preparing: "busy",
  resyncing: "busy",
  failed: "bad",
  lost: "bad",
};

/** Shows the copies of a VM's replicated disks, as `quorate vm show` does. */
export function DiskCopies({ vm, hosts }: { vm: string; hosts: HostNames }) {
  const replication = machines.value?.machines.find((line) => line.vm === vm)?.replication;
  if (replication === undefined || freshness.value === "unknown") return null;
  const { disks, copies } = replication;
  return (
    <section aria-label="Replicated disks">
      <p>
        <b>Replicated disks:</b>{" "}
        {disks.map(({ target, sizeBytes }) => `${target} (${sizeText(sizeBytes)})`).join(", ")}
      </p>
      {copies.map((copy) => (
        <p key={copy.node}>
          <Mark tone={copy.state === null ? "unknown" : (TONES[copy.state] ?? "warn")} label="" />{" "}
          {hosts.of(copy.node)}: {copyStateText(copy)}
          {copy.failure !== undefined && `. ${copy.failure}`}{" "}
          <span class="faint">{copy.paths.join(", ")}</span>
        </p>
      ))}
    </section>
  );
}
