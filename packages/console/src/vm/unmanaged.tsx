import type { HostNames } from "@quorate/contracts/host-names";
import type { UnmanagedVms } from "@quorate/queries";
import { useAnswer } from "../api.ts";
import { freshness, machines } from "../feed.ts";
import { memoryText, plural } from "../format.ts";
import { failureLine, hostNames } from "../hosts.ts";
import { OperatorLink } from "../operator-link.tsx";
import { at, linkTo } from "../route.ts";

const POLL_INTERVAL_MS = 30_000;
const ROWS_AT_MOST = 100;

/** Offers the hosts' other domains for adoption. It shows nothing if there are none. */
export function Unmanaged() {
  const managed = new Set(machines.value?.machines.map(({ vm }) => vm));
  const path = machines.value === null ? null : "vms/unmanaged";
  const { answer, failure } = useAnswer<UnmanagedVms>(path, null, POLL_INTERVAL_MS);
  const isOnHost = ({ node }: { node: number }) => ["", String(node)].includes(at("host"));
  const search = at("search").trim().toLowerCase();
  // The answer may be older than an adoption.
  const domains = (answer?.domains ?? [])
    .filter(isOnHost)
    .filter(({ name }) => !managed.has(name) && name.toLowerCase().includes(search));
  const unknown = (answer?.unknown ?? []).filter(isOnHost);
  if (freshness.value === "unknown" || (domains.length + unknown.length === 0 && failure === null))
    return null;
  const hosts = hostNames.value.keeping(domains.map(({ name }) => name));
  return (
    <section class="card" aria-label="Not managed yet">
      <h2>
        Not managed yet <span class="count">{domains.length}</span>
      </h2>
      {failure !== null && <p>{failureLine(failure, hosts)}</p>}
      {domains.length > 0 && <Table domains={domains.slice(0, ROWS_AT_MOST)} hosts={hosts} />}
      {domains.length > ROWS_AT_MOST && (
        <p class="faint">Search to see the other {domains.length - ROWS_AT_MOST}.</p>
      )}
      {unknown.map(({ node, why }) => (
        <p key={node} class="faint">
          {hosts.inText(`Node ${node} has not listed its VMs: ${why}`)}
        </p>
      ))}
    </section>
  );
}

function Table({ domains, hosts }: { domains: UnmanagedVms["domains"]; hosts: HostNames }) {
  return (
    <>
      <p>These VMs do not fail over until they are adopted.</p>
      <div class="scroll">
        <table class="matrix full">
          <thead>
            <tr>
              {["Name", "State", "Host", "Size", "Adoption"].map((title) => (
                <th key={title} scope="col">
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {domains.map(({ node, name, state, size, problem }) => (
              <tr key={`${node} ${name}`}>
                <th scope="row">{name}</th>
                <td>{state}</td>
                <td>{hosts.of(node)}</td>
                <td>
                  {size === null ? "–" : `${memoryText(size.memoryMib)}, ${plural(size.vcpus, "vCPU")}`}
                </td>
                <td class="wide">
                  {problem ?? (
                    <OperatorLink aria-label={`Adopt ${name}`} href={linkTo({ do: `adopt:${node}:${name}` })}>
                      Adopt
                    </OperatorLink>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}
