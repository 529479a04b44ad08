/** Generates the OpenAPI 3.1 document from the routes. This happens at build time, so no node loads this module. */
import { fastifySwagger, type SwaggerTransform } from "@fastify/swagger";
import { jsonSchemaTransform, jsonSchemaTransformObject } from "fastify-type-provider-zod";
import { z } from "zod";
import { createApp } from "./app.ts";
import { API_PREFIX, consoleRoutes } from "./routes/index.ts";

export async function apiDocument(): Promise<object> {
  const app = createApp();
  await app.register(fastifySwagger, {
    openapi: {
      openapi: "3.1.0",
      info: {
        title: "Quorate's console",
        version: "1",
        description:
          "The state of the cluster, with the same fields as the commands' `--json`. On the host's loopback address, root may read without a login.",
      },
      servers: [{ url: API_PREFIX }],
      components: {
        securitySchemes: {
          token: {
            type: "http",
            scheme: "bearer",
            description:
              "A token from `quorate token create`, over TLS or loopback. A viewer reads; a vm-operator also starts, stops, restarts and moves VMs; an operator runs every action.",
          },
        },
      },
      // The empty requirement stands for loopback, and for the session's cookie, whose name depends on the cluster.
      security: [{ token: [] }, {}],
    },
    // OpenAPI 3.1 has `const`, so it need not be rewritten as `enum`.
    convertConstToEnum: false,
    transform: describeRoute,
    transformObject: jsonSchemaTransformObject,
  });
  await app.register(consoleRoutes);
  await app.ready();
  return withoutInputSchemas(app.swagger());
}

const describeRoute: SwaggerTransform = (route) => {
  if (!route.url.startsWith(API_PREFIX)) return { url: route.url, schema: { hide: true } };
  const { querystring } = route.schema;
  if (!(querystring instanceof z.ZodDiscriminatedUnion)) return jsonSchemaTransform(route);
  // A list of parameters cannot express a union. OpenAPI describes it as one object that is exploded into its fields.
  const parameter = z.object({ [querystring.def.discriminator]: querystring }).meta({ explode: true });
  return jsonSchemaTransform({ ...route, schema: { ...route.schema, querystring: parameter } });
};

/**
 * The generator describes each named schema twice, as `Name` and `NameInput`. No request has defaults or transforms, so
 * one description serves both, and generated clients keep their type names.
 */
function withoutInputSchemas(document: object): object {
  return JSON.parse(JSON.stringify(document), (key, value: unknown) => {
    if (/^[A-Z]\w*Input$/.test(key)) return undefined;
    return key === "$ref" && typeof value === "string" ? value.replace(/Input$/, "") : value;
  }) as object;
}
