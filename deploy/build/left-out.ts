// What libraries load for features that we don't use. Each of a node's six processes would hold it in memory.
import type { Plugin } from "rolldown";

/** By library: the modules that it asks for in vain. */
const LEFT_OUT: Readonly<Record<string, readonly string[]>> = {
  // A process logs in to its own host's server, by a password.
  "@nats-io/nats-core": ["@nats-io/nkeys"],
  // Its transport, with TLS and the resolver: packages/runtime/src/loopback-transport.ts stands in.
  "@nats-io/transport-node": ["./connect"],
  // Lines are written by LogOutput, as they are.
  pino: [
    "./lib/transport",
    "./transport",
    "sonic-boom",
    "on-exit-leak-free",
    "@pinojs/redact",
    "worker_threads",
  ],
  // No schemas, plugins or HTTP/2: services/journal/src/http-server.ts.
  fastify: [
    "@fastify/ajv-compiler",
    "@fastify/fast-json-stringify-compiler",
    "light-my-request",
    "semver",
    "node:http2",
  ],
};

const PREFIX = "\0left-out:";

/** Puts in the place of each a function that throws and says where it went. */
export const leaveOut: Plugin = {
  name: "leave-out",
  resolveId(id, importer = "") {
    const library = /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(importer)?.[1] ?? "";
    return LEFT_OUT[library]?.includes(id) === true ? `${PREFIX}${id}` : null;
  },
  load(id) {
    if (!id.startsWith(PREFIX)) return null;
    const message = `${id.slice(PREFIX.length)} is not in this bundle: see deploy/build/left-out.ts`;
    return `module.exports = function () { throw new Error(${JSON.stringify(message)}); };`;
  },
};
