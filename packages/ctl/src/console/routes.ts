/** All that the console serves. Its page is `@quorate/console`. */
import type { IncomingMessage } from "node:http";
import { fileURLToPath } from "node:url";
import { type Client, EtcdError, ServerError, TransportError } from "@quorate/client";
import {
  anyone,
  createRouter,
  type GuardOptions,
  HttpError,
  readJson,
  respondWithJson,
  type Route,
  route,
  type Router,
  type RouteTable,
  siteRoutes,
} from "@quorate/http";
import { statusOfRuleError } from "@quorate/operations/api";
import { codeOf, messageOf, noopLogger } from "@quorate/platform";
import { CatalogError } from "@quorate/registry";
import { z } from "zod";
import type { Context } from "../program/context.ts";
import { tlsOf } from "../program/tls.ts";
import { Catalogs } from "./catalogs.ts";
import { clusterRoutes } from "./cluster.ts";
import { endpoints } from "./endpoint.ts";
import { keyRoutes } from "./keys.ts";
import { queueRoutes } from "./queues.ts";
import { RuleRoutes } from "./rules.ts";
import { serviceRoutes } from "./services.ts";
import { visitors } from "./visitor.ts";

/** The console's routes, with what they keep between requests. */
export interface WebConsole extends AsyncDisposable {
  readonly router: Router;
}

const credentials = z.object({ user: z.string(), password: z.string() });

/**
 * @param own - Only its endpoints and TLS are used: each request acts as its own user.
 * @param connectFor - Makes a client that stands for `own` during one request.
 */
export async function createConsole(
  context: Context,
  own: Client,
  guard: GuardOptions,
  connectFor?: (request: IncomingMessage) => Client,
): Promise<WebConsole> {
  const { siteFolder } = await import("@quorate/console");
  const site = await siteRoutes(fileURLToPath(siteFolder));
  const closed = new AbortController();
  const catalogs = new Catalogs(own);
  const tls = () => tlsOf({ ...context.globals, cert: undefined, key: undefined });
  const made = endpoints(visitors(own, connectFor));
  const api: RouteTable = {
    root: "/console/api",
    routes: [
      signInRoute(own),
      ...serviceRoutes(made, catalogs),
      ...queueRoutes(made),
      ...new RuleRoutes({ tls, now: context.now, signal: closed.signal }).routes(made),
      ...keyRoutes(made),
      ...clusterRoutes(made, context),
    ],
    describe,
    respondWithError: (response, { status, message }) => {
      // The page has its own form; a browser would put its dialog in front.
      response.removeHeader("WWW-Authenticate");
      respondWithJson(response, status, { error: message });
    },
  };
  const home = route({
    methods: ["GET"],
    path: "/",
    access: anyone,
    handle: ({ response }) => void response.writeHead(302, { Location: "console/" }).end(),
  });
  const logger = {
    ...noopLogger,
    error: (message: string, fields?: object) =>
      context.output.note(`${message}: ${JSON.stringify(fields)}`),
  };
  return {
    router: createRouter([api, { root: "/console", routes: site }, { routes: [home] }], {
      guard,
      logger,
    }),
    [Symbol.asyncDispose]() {
      closed.abort();
      catalogs[Symbol.dispose]();
      return Promise.resolve();
    },
  };
}

function signInRoute(own: Client): Route {
  return route({
    methods: ["POST"],
    path: "/sign-in",
    access: anyone,
    handle: async ({ request, response }) => {
      const limits = { maxBytes: 16_384, maxDepth: 1, maxValues: 2 };
      const { user: name, password } = await readJson(request, limits, credentials);
      await using client = own.withToken(undefined);
      try {
        const { token } = await client.auth.authenticate({ name, password });
        respondWithJson(response, 200, { token });
      } catch (error) {
        if (!["authentication-failed", "no-password-user"].includes(String(codeOf(error))))
          throw error;
        throw new HttpError(401, "The user name or password is wrong");
      }
    },
  });
}

function describe(error: unknown): HttpError | undefined {
  if (error instanceof CatalogError) return new HttpError(409, error.message);
  const status = statusOfRuleError(error);
  if (status !== undefined) return new HttpError(status, messageOf(error));
  if (!(error instanceof EtcdError)) return undefined;
  const reason = error.message.replace(/^\/\S+ failed: /, "");
  const isAway = error instanceof TransportError || /leader|timeout/.test(error.code);
  if (isAway) return new HttpError(503, `The store does not respond (${reason})`);
  return new HttpError(error instanceof ServerError ? 409 : 400, reason);
}
