import type { Direction, Links as AllLinks, Status } from "@quorate/queries";
import { useAnswer } from "./api.ts";
import { freshness } from "./feed.ts";
import { failureLine, hostNames } from "./hosts.ts";
import { Mark, type Tone } from "./mark.tsx";
import { seconds } from "./format.ts";

const POLL_INTERVAL_MS = 2000;
/** Packet loss below this is not worth a warning. */
const SLIGHT_PERCENT = 0.5;

/** Shows the links between the hosts by direction and ring, as reported by all nodes that answer. */
export function Links({ status }: { status: Status }) {
  const { answer, failure } = useAnswer<AllLinks>("links", null, POLL_INTERVAL_MS);
  const { nodes } = status;
  const hosts = hostNames.value;
  return (
    <section class="card" aria-label="Links between the hosts">
      <h1 tabIndex={-1}>Links between the hosts</h1>
      <p class="faint">
        Rows send, columns receive. If only one direction fails, check the cable, the switch or the firewall
        between the two.
      </p>
      {failure !== null && <p>{failureLine(failure, hosts)}</p>}
      {answer !== null && freshness.value !== "unknown" && (
        <div class="scroll" tabIndex={0} role="region" aria-label="Matrix">
          <table class="matrix">
            <thead>
              <tr>
                <th scope="col">from ↓ to →</th>
                {nodes.map((to) => (
                  <th key={to.id} scope="col">
                    {hosts.of(to.id)}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {nodes.map((from) => (
                <tr key={from.id}>
                  <th scope="row">{hosts.of(from.id)}</th>
                  {nodes.map((to) => (
                    <td key={to.id}>
                      <Cell
                        direction={answer.directions.find(
                          (each) => each.from === from.id && each.to === to.id,
                        )}
                      />
                    </td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {answer?.silent.map(({ node, problem }) => (
        <p key={node}>{hosts.inText(`Node ${node} does not report its links: ${problem}`)}</p>
      ))}
      <footer>
        <code>quorate links</code>
      </footer>
    </section>
  );
}

function Cell({ direction }: { direction: Direction | undefined }) {
  if (direction === undefined) return <span class="faint">–</span>;
  const { rings, lastHeardMs } = direction;
  if (rings === null) {
    return (
      <span class="ring">
        <Mark tone="unknown" label="" /> unknown
      </span>
    );
  }
  return (
    <>
      {rings.map(({ ring, arrives, lossPercent }) => {
        const loss = lossPercent ?? 0;
        const tone: Tone = !arrives ? "bad" : loss >= SLIGHT_PERCENT ? "warn" : "good";
        const text = !arrives ? "cut" : loss >= SLIGHT_PERCENT ? `${Math.round(loss)} % lost` : "heard";
        return (
          <span key={ring} class="ring">
            <Mark tone={tone} label="" /> {rings.length > 1 ? `ring ${ring}: ${text}` : text}
          </span>
        );
      })}
      {lastHeardMs !== null && lastHeardMs > 1500 && (
        <span class="faint">last heard {seconds(lastHeardMs)} ago</span>
      )}
    </>
  );
}
