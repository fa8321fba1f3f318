import type { FastifyDynamicSwaggerOptions } from "@fastify/swagger";
import type { FastifyContextConfig, FastifySchema } from "fastify";

/** The parts of the OpenAPI document that this file modifies. */
interface ApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<string, ApiOperation>>>>;
}

interface ApiOperation {
  operationId?: string;
  readonly responses: Record<string, object>;
}

const problem = {
  description: "Error (RFC 9457 problem details).",
  content: { "application/problem+json": { schema: { $ref: "#/components/schemas/Problem" } } },
};

/** Returns the options that generate the OpenAPI document from the route schemas. */
export function apiDocument(version: string): FastifyDynamicSwaggerOptions {
  return {
    openapi: {
      openapi: "3.1.0",
      info: {
        title: "Akasa",
        version,
        description: "Monitor and manage a running broker.",
        license: { name: "MIT", url: "https://opensource.org/license/mit" },
      },
      servers: [{ url: "/", description: "The HTTP listener that serves this document." }],
      components: {
        securitySchemes: {
          key: {
            type: "http",
            scheme: "bearer",
            description:
              "An API key from `akasa api-keys create`. Each operation's `security` names the required role.",
          },
        },
      },
      security: [{ key: [] }],
    },
    // By default, components would be numbered instead of named.
    refResolver: {
      buildLocalReference: ({ $id }, _base, _fragment, index) => (typeof $id === "string" ? $id : `schema-${index}`),
    },
    transform: ({ schema, url, route }) => ({ schema: withFile(schema, route.config ?? {}), url }),
    transformObject: (generated) => {
      const { openapiObject: document } = generated as unknown as { readonly openapiObject: ApiDocument };
      for (const [path, operations] of Object.entries(document.paths)) {
        for (const [method, operation] of Object.entries(operations)) {
          operation.operationId = operationId(method, path);
          operation.responses["default"] = problem;
        }
      }
      return document;
    },
  };
}

/** Returns the method name for generated clients, such as `getClientsByClientId` for GET /api/v1/clients/{clientId}. */
function operationId(method: string, path: string): string {
  const segments = path
    .replace("/api/v1/", "")
    .replaceAll("{", "by-")
    .split(/[^A-Za-z0-9]+/);
  return method + segments.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join("");
}

/** Documents the body of an upload route. Such a route has no body schema, because a schema cannot validate a file. */
function withFile(schema: FastifySchema | undefined, { fileTypes }: FastifyContextConfig): FastifySchema {
  return fileTypes === undefined
    ? { ...schema }
    : { ...schema, body: { type: "string", format: "binary" }, consumes: fileTypes };
}
