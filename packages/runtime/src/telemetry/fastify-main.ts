/**
 * The entry point of each service's dist/fastify.js. A separate file keeps fastify out of a restart, which would
 * otherwise spend up to 45 ms on parsing it. The import is deferred, so that parsing and running are separate steps.
 */
export const importFastify = () => import("fastify");
