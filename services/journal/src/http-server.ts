import { fastify, type FastifyInstance } from "fastify";
import type { KeyPair } from "./address-certificate.ts";

/** Fastify's schema compilers would take 2 MB of memory, so they are left out of the bundle. */
function noCompiler(): never {
  throw new Error("routes have no schemas: what comes in is checked by zod");
}

/** Creates a fastify server, which uses HTTPS if a key pair is given. */
export function httpServer(pair: KeyPair | null = null): FastifyInstance {
  return fastify({
    logger: false,
    forceCloseConnections: true,
    https: pair === null ? null : { ...pair },
    schemaController: { compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler } },
  });
}
