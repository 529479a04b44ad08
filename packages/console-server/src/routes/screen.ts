import { type AuditRecord, QuorateError, VmIdSchema } from "@quorate/contracts";
import type { FastifyRequest } from "fastify";
import type { FastifyPluginAsyncZod } from "fastify-type-provider-zod";
import { z } from "zod";
import { callerOf, refreshLogin, requireSameOrigin, requireVmOperator } from "../guards.ts";
import { REFUSALS } from "./responses.ts";

export const screenRoutes: FastifyPluginAsyncZod = async (app) => {
  app.route({
    method: "GET",
    url: "/vm/screen",
    schema: {
      operationId: "get-vm-screen",
      summary:
        "A WebSocket to the VM's VNC display. Needs a login or a token with the role vm-operator or operator.",
      description:
        "Binary messages carry the RFB protocol. A text message is a `Refusal`, and is the last one.",
      querystring: z.strictObject({ name: VmIdSchema }),
      response: { 101: z.undefined().describe("The WebSocket is open."), ...REFUSALS },
    },
    // Browsers let any page open a WebSocket to any origin.
    preValidation: [requireSameOrigin, requireVmOperator, requireUpgrade],
    handler: (request, reply) => {
      const { audit, queries, screens } = app.backend;
      const [{ by }, from, vm] = [callerOf(request), request.ip, request.query.name];
      void reply.hijack();
      screens.accept(request.raw, {
        checkLogin: () => refreshLogin(request).then(() => requireVmOperator(request)),
        open: async () => {
          const screen = await queries.screen(vm);
          const message = `${by} opened the screen of ${vm} on node ${screen.node}, from ${from}.`;
          // With a fact `vm`, a reconnect would count as an order, and take the VM out of its failover's incident.
          const record: AuditRecord = { code: "CONSOLE_SCREEN", message, facts: { by, from, screen: vm } };
          if (audit.wouldOmit(record)) {
            void screen.close();
            throw new QuorateError(
              "ALREADY_RUNNING",
              `${by} has opened too many screens.`,
              "Try again in a minute.",
            );
          }
          audit.recordOrCount(record);
          return screen;
        },
      });
    },
  });
};

/** Node sets `upgrade` only if the request asks for another protocol, and the listener has given up the connection. */
async function requireUpgrade({ raw }: FastifyRequest): Promise<void> {
  if ("upgrade" in raw && raw.upgrade === true) return;
  const hint = "A proxy in front of the console must pass on the headers Upgrade, Connection and Host.";
  throw new QuorateError("USAGE", "A screen needs a WebSocket.", hint);
}
