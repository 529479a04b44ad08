import type { ListedGroup, Status } from "@quorate/queries";
import { useAnswer } from "../api.ts";
import { groupSubject, PLACEMENTS } from "../choices.ts";
import { freshness, machines } from "../feed.ts";
import { failureLine, hostNames } from "../hosts.ts";
import { Marked } from "../mark.tsx";
import { OperatorLink } from "../operator-link.tsx";
import { linkTo } from "../route.ts";
import { VmLinks } from "./links.tsx";
import { NoVms } from "./table.tsx";

const POLL_INTERVAL_MS = 5000;

/** Lists the affinity and anti-affinity groups, with the actions that edit them. */
export function Groups({ status }: { status: Status }) {
  const hasVms = machines.value !== null;
  const { answer, failure } = useAnswer<ListedGroup[]>(
    hasVms ? "groups" : null,
    status.configuration.digest,
    POLL_INTERVAL_MS,
  );
  return (
    <section class="card" aria-label="Groups">
      <header class="title">
        <h1 tabIndex={-1}>
          Groups <span class="count">{answer?.length}</span>
        </h1>
        {hasVms && (
          <p class="choices">
            <OperatorLink class="button" href={linkTo({ do: "rebalance" })}>
              Rebalance
            </OperatorLink>
            <OperatorLink class="button" href={linkTo({ do: "group" })}>
              Add a group
            </OperatorLink>
          </p>
        )}
      </header>
      {!hasVms && <NoVms />}
      {failure !== null && <p>{failureLine(failure, hostNames.value)}</p>}
      {answer?.length === 0 && <p>There are no groups. A group keeps VMs on different hosts, or on one.</p>}
      {answer !== null && answer.length > 0 && (
        <div class="scroll">
          <table class="matrix full">
            <thead>
              <tr>
                {["VMs", "Rule", "State", "Actions"].map((title) => (
                  <th key={title} scope="col">
                    {title}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {answer.map((group) => (
                <Row key={groupSubject(group)} group={group} />
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}

function Row({ group }: { group: ListedGroup }) {
  const { placement, strict, members, isMet } = group;
  return (
    <tr>
      <th scope="row">
        <VmLinks names={members} />
      </th>
      <td>
        {strict ? "must" : "should"} run {PLACEMENTS[placement]}
      </td>
      <td>
        {freshness.value === "unknown" ? (
          <Marked tone="unknown" text="unknown" />
        ) : (
          <Marked tone={isMet ? "good" : "warn"} text={isMet ? "met" : "not met"} />
        )}
      </td>
      <td>
        <OperatorLink
          aria-label={`Edit the group of ${members.join(", ")}`}
          href={linkTo({ do: groupSubject(group) })}
        >
          Edit
        </OperatorLink>
      </td>
    </tr>
  );
}
