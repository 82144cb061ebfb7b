/** Builds the OpenAPI description from the endpoints and the schemas that the handlers use. */
import { toFields } from "@quorate/platform";
import { z } from "zod";
import { apiRoot, endpoints } from "./endpoints.ts";
import { type Handler, handlers } from "./handlers.ts";
import { components, errorBody } from "./schemas.ts";

const errors = {
  400: "`invalid-request`: the query or the body is wrong. `invalid-rules`: `problems` says where the rules are wrong.",
  401: "`unauthenticated`: the store has users, and the credentials are missing or wrong.",
  403: "`permission-denied`: the caller may not read or write the keys of the rules.",
  404: "`not-found`: there is no such namespace, version or rule.",
  409: "`conflict`: the namespace is at another version, or a rule has a scheduled change. The rules are unchanged.",
  413: "`too-large`: the body, the stored rules or a dry run would exceed a limit.",
  429: "`busy`: another dry run is running. Retry later.",
  500: "`internal`: the stored rules are damaged, or the server has a bug.",
  503: "`unavailable`: the store does not serve the request. `outcome-unknown`: the change may have been made; read the history.",
} as const;
const commonErrors = [400, 401, 403, 500, 503] as const;

/** The OpenAPI 3.1 description of the API for aggregation rules. */
export function openApi(): object {
  const paths = endpoints.map(({ id, method, path }) => [
    apiRoot + path.replace(":namespace", "{namespace}"),
    { [method.toLowerCase()]: operationOf(id, path, handlers[id]) },
  ]);
  const self = {
    operationId: "describe",
    summary: "Get this description",
    security: [],
    responses: {
      200: {
        description: "OpenAPI 3.1",
        content: { "application/json": { schema: { type: "object" } } },
      },
    },
  };
  return {
    openapi: "3.1.0",
    info: {
      title: "Quorate: aggregation rules",
      version: "1",
      description:
        "Each request acts with the caller's own rights in the store. Bodies may be YAML or JSON, whatever " +
        "their Content-Type. Later releases may add fields to responses, and values to a `kind`.",
    },
    security: [{ password: [] }, { token: [] }, {}],
    paths: { ...Object.fromEntries(paths), [`${apiRoot}/openapi.json`]: { get: self } },
    components: {
      schemas: componentSchemas(),
      securitySchemes: {
        password: { type: "http", scheme: "basic", description: "A user of the store." },
        token: {
          type: "http",
          scheme: "bearer",
          description: "A token from the store's Authenticate.",
        },
      },
    },
  };
}

function operationOf(operationId: string, path: string, handler: Handler): object {
  const { summary, description, query, body, result } = handler;
  const { properties = {}, required = [] } = z.toJSONSchema(query);
  const inQuery = Object.entries(properties).map(([name, property]) => {
    const { description: text, ...schema } = toFields(property);
    return { name, in: "query", required: required.includes(name), description: text, schema };
  });
  const inPath = {
    name: "namespace",
    in: "path",
    required: true,
    schema: { type: "string", examples: ["default"] },
  };
  const json = (schema: z.ZodType) => ({ "application/json": { schema: referenceTo(schema) } });
  const failures = [...commonErrors, ...handler.errors].map((status) => [
    status,
    { description: errors[status], content: json(errorBody) },
  ]);
  return {
    operationId,
    summary,
    description,
    parameters: [...(path.includes(":namespace") ? [inPath] : []), ...inQuery],
    requestBody: body && {
      required: true,
      content: { ...json(body), "application/yaml": { schema: referenceTo(body) } },
    },
    responses: {
      200: { description: "OK", content: json(result) },
      ...Object.fromEntries(failures),
    },
  };
}

function referenceTo(schema: z.ZodType): object {
  return { $ref: uriOf(components.get(schema)?.id ?? "") };
}

function uriOf(id: string): string {
  return `#/components/schemas/${id}`;
}

function componentSchemas(): object {
  // As inputs, objects admit unknown fields unless they are strict, so that responses can grow.
  const { schemas } = z.toJSONSchema(components, {
    uri: uriOf,
    io: "input",
    unrepresentable: "any",
  });
  return Object.fromEntries(
    Object.entries(schemas).map(([id, { $id: _id, $schema: _dialect, ...schema }]) => [id, schema]),
  );
}
