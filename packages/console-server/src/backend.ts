import type { Reason } from "@quorate/contracts";
import { locateNode } from "@quorate/queries";
import { AccessTokens } from "./access-tokens.ts";
import { Audit } from "./audit.ts";
import { Commands } from "./commands.ts";
import { CookieSigner } from "./cookie-signer.ts";
import { ClusterLogouts } from "./logouts.ts";
import { PeerUsers } from "./peer-user.ts";
import { ClusterPoller } from "./poller.ts";
import { Queries } from "./queries.ts";
import { QueryRate } from "./query-rate.ts";
import { RunningConfig } from "./running-config.ts";
import { Screens } from "./screen/screens.ts";
import { Sessions } from "./sessions.ts";
import { Streams } from "./streams.ts";

/** The listener on which a request arrived: on loopback, or on a cluster address. */
export type ListenerKind = "loopback" | "address";

export interface ConsoleDeps {
  runDir: string;
  stateDir: string;
  authkeyFile: string;
  /** Records a decision in this node's journal. */
  record: (reason: Reason) => void;
}

/** What the routes work with. All listeners share one backend, so its limits apply to the node as a whole. */
export interface Backend {
  audit: Audit;
  commands: Commands;
  logouts: ClusterLogouts;
  peers: PeerUsers;
  poller: ClusterPoller;
  queries: Queries;
  queryRate: QueryRate;
  screens: Screens;
  sessions: Sessions;
  streams: Streams;
  tokens: AccessTokens;
}

// Routes read these decorators only while they handle a request, so the OpenAPI document can be built without a node.
declare module "fastify" {
  interface FastifyInstance {
    backend: Backend;
    listenerKind: ListenerKind;
  }
}

export function createBackend(deps: ConsoleDeps): Backend {
  const where = locateNode(deps);
  const poller = new ClusterPoller(deps);
  const config = new RunningConfig(deps.stateDir);
  const tokens = new AccessTokens(config);
  const signer = new CookieSigner(config, deps.authkeyFile, where.nodeId);
  const logouts = new ClusterLogouts({ stateDir: deps.stateDir, self: where.nodeId, config, poller });
  return {
    audit: new Audit(deps.record),
    commands: new Commands(deps),
    logouts,
    peers: new PeerUsers(),
    poller,
    queries: new Queries(deps, poller),
    queryRate: new QueryRate(),
    screens: new Screens(),
    sessions: new Sessions({ runDir: deps.runDir, tokens, signer, logouts, cluster: where.clusterName }),
    streams: new Streams(poller, where),
    tokens,
  };
}
