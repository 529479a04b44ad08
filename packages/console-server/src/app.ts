import { fastify, type FastifyInstance, type FastifyServerOptions } from "fastify";
import { validatorCompiler } from "fastify-type-provider-zod";
import { invalidRequestError, sendError } from "./errors.ts";

/**
 * Response schemas type the handlers and document the API, but are not applied to the data. A host of another version
 * may report more fields or fewer, and they must reach the client as they do with `--json`.
 */
const serializerCompiler = () => (data: unknown) => JSON.stringify(data);

/** A route that needs more sets its own limit, and checks the caller before it reads the body. */
const BODY_BYTES_LIMIT = 2048;

/** Creates a fastify instance that validates requests with zod and reports errors in the format of `--json`. */
export function createApp(): FastifyInstance {
  // With a factory, unlike with `setValidatorCompiler`, fastify does not load its own compilers. It types the factory
  // for those alone.
  const schemaController = {
    compilersFactory: { buildValidator: () => validatorCompiler, buildSerializer: () => serializerCompiler },
  } as unknown as NonNullable<FastifyServerOptions["schemaController"]>;
  return fastify({
    bodyLimit: BODY_BYTES_LIMIT,
    exposeHeadRoutes: false,
    schemaController,
    schemaErrorFormatter: invalidRequestError,
  }).setErrorHandler(sendError);
}
