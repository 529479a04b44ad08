import { fastify, type FastifyInstance } from "fastify";
import type { KeyPair } from "./address-certificate.ts";

/** Fastify's own compilers of schemas would take 2 MB of memory, and are left out of the bundle. */
function noCompiler(): never {
  throw new Error("routes have no schemas: what comes in is checked by zod");
}

/** With a key pair it speaks HTTPS. */
export function httpServer(pair: KeyPair | null = null): FastifyInstance {
  return fastify({
    logger: false,
    forceCloseConnections: true,
    https: pair === null ? null : { ...pair },
    schemaController: { compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler } },
  });
}
