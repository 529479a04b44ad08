/** Does for membership what needs root. Membership is not trusted with addresses or paths, so a task names none. */
import {
  type ClusterConfig,
  QuorateError,
  type RootTask,
  RootTaskSchema,
  rootTaskSubject,
} from "@quorate/contracts";
import {
  breakRoute,
  type Bus,
  makeHostKey,
  readHostKeys,
  type ServiceContext,
  writeMembershipFiles,
} from "@quorate/runtime";

export function serveRootTasks(bus: Bus, context: ServiceContext, config: () => ClusterConfig): void {
  const { logger, keysDir, nodeId, runDir } = context;
  const perform = async (task: RootTask) => {
    const { nodes, routePort } = config();
    if (task.kind === "renew-key") {
      // A key that was created earlier but is not in the node list is reused.
      const newest = readHostKeys(keysDir, nodeId).at(-1);
      if (newest === undefined || nodes.some(({ keys }) => keys?.includes(newest.name)))
        makeHostKey(keysDir, nodeId);
      return writeMembershipFiles(runDir);
    }
    for (const address of nodes.find(({ id }) => id === task.node)?.addresses ?? []) {
      const count = await breakRoute(address, routePort);
      if (count > 0) logger.info({ node: task.node, address, count }, "dead bus routes were reset");
    }
  };
  const warn = (error: unknown) => {
    if (!(error instanceof QuorateError)) throw error;
    logger.warn({ code: error.code, hint: error.hint }, error.message);
  };
  bus.subscribe(
    rootTaskSubject(bus.clusterName, nodeId),
    RootTaskSchema,
    (task) => void perform(task).catch(warn),
  );
  // After `upgrade --back`, the next nats-server does not know membership's login, and membership cannot wait for a poll.
  bus.onConnection((connected) => {
    try {
      if (!connected) writeMembershipFiles(runDir);
    } catch (error) {
      warn(error);
    }
  });
}
