// Removes from the bundles the modules that libraries load for features that Quorate does not use. Each of a node's six
// processes would otherwise hold them in memory.
import type { Plugin } from "rolldown";

/** The modules to replace with stubs, by the library that imports them. */
const LEFT_OUT: Readonly<Record<string, readonly string[]>> = {
  // NKeys are not needed, because a process logs in to its own host's server with a password.
  "@nats-io/nats-core": ["@nats-io/nkeys"],
  // packages/runtime/src/bus/loopback-transport.ts replaces this transport, which includes TLS and the DNS resolver.
  "@nats-io/transport-node": ["./connect"],
  // LogOutput writes the log lines unchanged, so pino's transports and redaction are not needed.
  pino: [
    "./lib/transport",
    "./transport",
    "sonic-boom",
    "on-exit-leak-free",
    "@pinojs/redact",
    "worker_threads",
  ],
  // services/journal/src/http-server.ts uses no schemas, plugins or HTTP/2.
  fastify: [
    "@fastify/ajv-compiler",
    "@fastify/fast-json-stringify-compiler",
    "light-my-request",
    "semver",
    "node:http2",
  ],
};

const PREFIX = "\0left-out:";

/** Replaces each of these modules with a function that throws an error pointing to this file. */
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
