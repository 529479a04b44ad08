import type { VmDevices } from "@quorate/contracts";
import type { HostNames } from "@quorate/contracts/host-names";
import type { ReplicationLine, VmLine } from "@quorate/queries";
import { copyStateText, sizeText } from "@quorate/queries/copy-texts";
import {
  DIFFER_AT_NEXT_START,
  diskProtection,
  nicAttachment,
  nicProtection,
  type Protection,
} from "@quorate/queries/device-texts";
import { verificationText } from "@quorate/queries/vm-texts";
import { Fact, Facts } from "../facts.tsx";
import { sentence } from "../format.ts";
import { Marked, type Tone } from "../mark.tsx";
import { pageLink } from "../route.ts";

const COPY_TONES: Readonly<Record<string, Tone | undefined>> = {
  current: "good",
  preparing: "busy",
  resyncing: "busy",
  failed: "bad",
  lost: "bad",
};

interface DevicesProps {
  line: VmLine;
  devices: VmDevices;
}

export function Disks({ line, devices, hosts }: DevicesProps & { hosts: HostNames }) {
  return (
    <section class="card" aria-label="Disks">
      <h2>Disks</h2>
      {devices.disks.length === 0 && <p class="faint">It has none.</p>}
      <Facts layout="list">
        {devices.disks.map((disk) => {
          const size = line.replication?.disks.find(({ target }) => target === disk.target)?.sizeBytes;
          return (
            <Fact key={`${disk.target} ${disk.source}`} name={disk.target}>
              <p>
                {disk.source}
                {size !== undefined && `, ${sizeText(size)}`}
                {disk.isReadOnly && ", read-only"}
                {disk.kind !== "local" && (
                  <span class="faint">
                    {" on "}
                    <a href={pageLink("storage", { search: disk.storage })}>{disk.storage}</a> ({disk.kind})
                  </span>
                )}
              </p>
              <Protected by={diskProtection(disk, line)} />
            </Fact>
          );
        })}
        {line.replication !== undefined && <Copies replication={line.replication} hosts={hosts} />}
      </Facts>
      {devices.differAtNextStart && <p class="faint">{sentence(DIFFER_AT_NEXT_START)}</p>}
    </section>
  );
}

function Copies({ replication, hosts }: { replication: ReplicationLine; hosts: HostNames }) {
  return (
    <>
      {replication.copies.map((copy) => (
        <Fact key={copy.node} name={`Copy on ${hosts.of(copy.node)}`}>
          <Marked
            tone={copy.state === null ? "unknown" : (COPY_TONES[copy.state] ?? "warn")}
            text={`${copyStateText(copy)}${copy.failure === undefined ? "" : `. ${copy.failure}`}`}
          />
          <p class="faint">{copy.paths.join(", ")}</p>
        </Fact>
      ))}
      {replication.verification !== undefined && (
        <Fact name="Verification">{sentence(verificationText(replication.verification))}</Fact>
      )}
    </>
  );
}

export function Nics({ line, devices: { nics } }: DevicesProps) {
  return (
    <section class="card" aria-label="NICs">
      <h2>NICs</h2>
      {nics.length === 0 && <p class="faint">It has none.</p>}
      <Facts layout="list">
        {nics.map((nic) => (
          <Fact key={nic.mac} name={nic.mac}>
            <p>{nicAttachment(nic)}</p>
            <Protected by={nicProtection(nic, line)} />
          </Fact>
        ))}
      </Facts>
    </section>
  );
}

function Protected({ by: { isEnough, text } }: { by: Protection }) {
  return <Marked tone={isEnough ? "good" : "warn"} text={text} />;
}
