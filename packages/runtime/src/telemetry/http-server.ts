/**
 * Loading fastify takes 0.1 s of CPU time, which is too long for a process that renews leases to do at once. It is
 * therefore loaded in steps, and the event loop runs between them (ADR 45).
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type { FastifyInstance } from "fastify";
import { CLIENT_TIMEOUTS } from "./connection-limits.ts";
import type { importFastify } from "./fastify-main.ts";

type Fastify = Awaited<ReturnType<typeof importFastify>>;

/** The modules of Node.js that fastify and `listen` need, and that a service has not loaded yet. */
const NODE_MODULES = ["node:http", "node:https", "node:http2", "node:cluster"];

/** This is about as long as a step, so that loading takes at most half of the process's time. */
const PAUSE_MS = 20;

/** fastify reads the body even of a request that has no route. The console has limits of its own. */
const BODY_BYTES_LIMIT = 1024;

let loaded: Fastify | undefined;

/** Lets the timers and messages that became due during a step run before the next one. */
export function pause(): Promise<void> {
  return sleep(PAUSE_MS);
}

export async function loadFastify(): Promise<Fastify> {
  if (loaded !== undefined) return loaded;
  for (const name of NODE_MODULES) {
    process.getBuiltinModule(name);
    await pause();
  }
  const source = join(import.meta.dirname, "fastify-main.ts");
  const file = existsSync(source) ? source : join(import.meta.dirname, "fastify.js");
  const program = (await import(pathToFileURL(file).href)) as { importFastify: typeof importFastify };
  await pause();
  loaded = await program.importFastify();
  await pause();
  return loaded;
}

/** Without a replacement, fastify would load its JSON Schema compilers, which no route here uses. */
function noCompiler(): never {
  throw new Error("The routes of this server cannot have JSON schemas.");
}

export async function httpServer(): Promise<FastifyInstance> {
  const { fastify } = await loadFastify();
  return fastify({
    logger: false,
    forceCloseConnections: true,
    bodyLimit: BODY_BYTES_LIMIT,
    requestTimeout: CLIENT_TIMEOUTS.requestTimeout,
    http: CLIENT_TIMEOUTS,
    schemaController: { compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler } },
  });
}
