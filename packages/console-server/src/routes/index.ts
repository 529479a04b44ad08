import type { FastifyPluginAsync } from "fastify";
import { rejectUnknownRoute } from "../errors.ts";
import { addSecurityHeaders, refreshLogin, requireLoopbackHost, requireReader } from "../guards.ts";
import { recordRefusal } from "../refusals.ts";
import { actionRoutes } from "./actions.ts";
import { pageRoutes } from "./page.ts";
import { queryRoutes, verdictRoutes } from "./queries.ts";
import { screenRoutes } from "./screen.ts";
import { sessionRoutes } from "./session.ts";
import { streamRoutes } from "./stream.ts";

export const API_PREFIX = "/api/v1";

/** All routes of the console. A hook guards the routes that are registered in its plugin. */
export const consoleRoutes: FastifyPluginAsync = async (app) => {
  app.addHook("onRequest", addSecurityHeaders);
  app.addHook("onRequest", requireLoopbackHost);
  app.addHook("onRequest", refreshLogin);
  app.addHook("onError", recordRefusal);
  app.setNotFoundHandler(rejectUnknownRoute);
  await app.register(pageRoutes);
  await app.register(sessionRoutes, { prefix: API_PREFIX });
  await app.register(verdictRoutes, { prefix: API_PREFIX });
  await app.register(guardedRoutes, { prefix: API_PREFIX });
};

const guardedRoutes: FastifyPluginAsync = async (app) => {
  app.addHook("onRequest", requireReader);
  // This plugin's own handler makes an unknown path of the API need a login too.
  app.setNotFoundHandler(rejectUnknownRoute);
  await app.register(queryRoutes);
  await app.register(actionRoutes);
  await app.register(streamRoutes);
  await app.register(screenRoutes);
};
