import { clusterRouteText } from "@quorate/contracts/cluster-route-text";
import type { Status } from "@quorate/queries";
import { addressState, routeState } from "./address-states.ts";
import { freshness } from "./feed.ts";
import { hostNames } from "./hosts.ts";
import { Marked } from "./mark.tsx";

/** Shows the cluster addresses, each with the routes that move with it. */
export function Addresses({ status }: { status: Status }) {
  const { addresses, routes = [] } = status.clusterIp;
  if (addresses.length === 0) return null;
  const isKnown = freshness.value !== "unknown";
  const title = addresses.length === 1 ? "Cluster address" : "Cluster addresses";
  return (
    <section class="card" aria-label={title}>
      <h2>{title}</h2>
      {isKnown ? (
        <Marked {...addressState(status, hostNames.value)} />
      ) : (
        <Marked tone="unknown" text="The state is unknown." />
      )}
      {addresses.map(({ address, prefixLength, device }) => (
        <div key={address}>
          <p>
            <b>
              {address}/{prefixLength}
            </b>{" "}
            on {device}
          </p>
          <ul>
            {routes
              .filter((route) => route.address === address)
              .map((route) => {
                const text = clusterRouteText(route);
                const state = isKnown ? routeState(status, route.state) : null;
                return (
                  <li key={text}>
                    {state === null ? text : <Marked tone={state.tone} text={`${text}: ${state.text}`} />}
                  </li>
                );
              })}
          </ul>
        </div>
      ))}
    </section>
  );
}
