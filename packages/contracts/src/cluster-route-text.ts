/** This is apart from the routes' schema, so that the console's page can import it without zod. */
import type { ClusterRoute } from "./cluster-routes.ts";

export function clusterRouteText({ address, kind, to, via }: ClusterRoute): string {
  if (kind === "gateway") return `gateway ${via} of ${address}`;
  return `${to === "default" ? "default route" : `route to ${to}`} via ${via} from ${address}`;
}
