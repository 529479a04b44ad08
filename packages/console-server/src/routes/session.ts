import { SessionSchema } from "@quorate/queries";
import type { FastifyPluginAsyncZod } from "fastify-type-provider-zod";
import { z } from "zod";
import { isLocalRoot, requireSameOrigin } from "../guards.ts";
import { json, REFUSALS } from "./responses.ts";

const Session = SessionSchema.meta({ id: "Session" });

/** Login and logout. These routes need no session. */
export const sessionRoutes: FastifyPluginAsyncZod = async (app) => {
  /** On a cluster address, the cookie is restricted to HTTPS. */
  const withSecureFlag = (cookie: string) => (app.listenerKind === "address" ? `${cookie}; Secure` : cookie);

  app.route({
    method: "GET",
    url: "/session",
    schema: {
      operationId: "get-session",
      summary: "Who is logged in, and whether a login is needed",
      response: {
        200: json("The answer.", z.object({ session: Session.nullable(), isNeeded: z.boolean() })),
      },
    },
    handler: async (request) => ({
      session: app.backend.sessions.read(request.headers.cookie),
      isNeeded: !(await isLocalRoot(request)),
    }),
  });

  app.route({
    method: "POST",
    url: "/session",
    schema: {
      operationId: "login",
      summary: "Logs in with the last part of the link that `quorate console` prints, or with a token",
      body: z.strictObject({ secret: z.string().max(200) }),
      response: { 200: json("Logged in; the cookie is the session.", Session), ...REFUSALS },
    },
    preValidation: requireSameOrigin,
    handler: ({ body, ip }, reply) => {
      const { session, cookie } = app.backend.sessions.login(body.secret);
      const message = `${session.by} logged in to the console of this node, from ${ip}.`;
      app.backend.audit.recordOrCount({
        code: "CONSOLE_LOGIN",
        message,
        facts: { by: session.by, from: ip, role: session.role },
      });
      void reply.header("set-cookie", withSecureFlag(cookie));
      return session;
    },
  });

  app.route({
    method: "DELETE",
    url: "/session",
    schema: {
      operationId: "logout",
      summary: "Ends the login on all hosts",
      response: { 204: z.undefined().describe("The cookie is gone.") },
    },
    preValidation: requireSameOrigin,
    handler: async ({ headers, ip }, reply) => {
      const { audit, sessions } = app.backend;
      const ended = await sessions.logout(headers.cookie);
      if (ended !== null) {
        const [{ by }, nodes] = [ended.session, ended.unconfirmed.map((id) => `node ${id}`).join(", ")];
        const message = `${by} logged out of the console, from ${ip}.${nodes === "" ? "" : ` Not confirmed yet by ${nodes}.`}`;
        audit.recordOrCount({ code: "CONSOLE_LOGOUT", message, facts: { by, from: ip } });
      }
      return reply.code(204).header("set-cookie", withSecureFlag(sessions.deletion)).send();
    },
  });
};
