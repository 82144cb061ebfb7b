/** The console's server: the files of the page, and the API below `/console/api`. */
import type { IncomingMessage } from "node:http";
import type { ConnectionOptions } from "node:tls";
import { builtFile, codeOf, noopLogger } from "@quorate/platform";
import type { Client } from "@quorate/client";
import {
  anyone,
  createApp,
  credentialsOf,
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
import { z } from "zod";
import { backupRoute } from "./backup.ts";
import { Catalogs } from "./catalogs.ts";
import { clusterRoutes } from "./cluster.ts";
import { ConsulLocks } from "./consul-locks.ts";
import { countRoutes } from "./counts.ts";
import { endpoints } from "./endpoint.ts";
import { keyRoutes } from "./keys.ts";
import { lastHourRoute } from "./last-hour.ts";
import { nodeRoutes } from "./nodes.ts";
import { queueRoutes } from "./queues.ts";
import { readerRoutes } from "./readers.ts";
import { describe } from "./refusals.ts";
import { RuleRoutes } from "./rules.ts";
import { serviceRoutes } from "./services.ts";
import { tokenRoutes } from "./tokens.ts";
import { userRoutes } from "./users.ts";
import { Visitors } from "./visitors.ts";

/** The console's routes, and the state that they keep between requests. */
export interface WebConsole extends AsyncDisposable {
  readonly router: Router;
}

/** Options of {@link createConsole}. */
export interface ConsoleOptions {
  /**
   * A client of the store. Only its endpoints and TLS are used: each request acts as its own user.
   */
  readonly client: Client;
  /** Creates a client that replaces `client` for the requests of one browser. */
  readonly connectFor?: (request: IncomingMessage) => Client;
  readonly guard: GuardOptions;
  /**
   * Reads the CAs and the console's client certificate, for the members' metrics and the doctor.
   */
  readonly tls: () => Promise<ConnectionOptions | undefined>;
  /** Reads the CAs alone, for the requests to aggregators that a user causes. */
  readonly anonymousTls: () => Promise<ConnectionOptions | undefined>;
  /** The current Unix time in milliseconds. */
  readonly now: () => number;
  /** Logs one line about an unexpected error. */
  readonly logError: (line: string) => void;
}

const credentials = z.object({ user: z.string(), password: z.string() });

/** Creates the console's routes. They serve the page and its API. */
export async function createConsole(options: ConsoleOptions): Promise<WebConsole> {
  const { client: own, guard, connectFor, now } = options;
  const site = await siteRoutes(builtFile("console"));
  const closed = new AbortController();
  const catalogs = new Catalogs(own);
  const locks = new ConsulLocks(own);
  const access = new Visitors(own, connectFor);
  const made = endpoints(access);
  const api: RouteTable = {
    root: "/console/api",
    routes: [
      signInRoute(own),
      signOutRoute(own),
      ...serviceRoutes(made, catalogs),
      ...nodeRoutes(made, catalogs),
      ...queueRoutes(made, locks),
      ...new RuleRoutes({ tls: options.anonymousTls, now, signal: closed.signal }).routes(made),
      ...readerRoutes(made, now),
      ...countRoutes(made, options.anonymousTls),
      ...keyRoutes(made),
      ...clusterRoutes(made, { tls: options.tls, now, signal: closed.signal }),
      lastHourRoute(made, options.tls),
      backupRoute(access, now),
      ...userRoutes(made),
      ...tokenRoutes(made),
    ],
    describe,
    respondWithError: (response, { status, message }) => {
      // The page has its own sign-in form. With this header, a browser would show its password
      // dialog.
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
      options.logError(`${message}: ${JSON.stringify(fields)}`),
  };
  return {
    router: createApp([api, { root: "/console", routes: site }, { routes: [home] }], {
      guard,
      logger,
    }),
    [Symbol.asyncDispose]() {
      closed.abort();
      for (const each of [catalogs, locks, access]) each[Symbol.dispose]();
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

/** Ends the caller's token. etcd cannot do that, and no store can end a signed token. */
function signOutRoute(own: Client): Route {
  return route({
    methods: ["POST"],
    path: "/sign-out",
    access: anyone,
    handle: async ({ request, response }) => {
      const given = credentialsOf(request);
      if (given?.kind !== "token") throw new HttpError(400, "Send the token that is to end");
      await using client = own.withToken(given.token);
      await client.auth.authenticate({ name: "", password: given.token }).catch((error) => {
        if (!["authentication-failed", "auth-not-enabled"].includes(String(codeOf(error))))
          throw error;
      });
      // Only the store's refusal shows that the token has ended.
      const hasEnded = await client.range("\0", { countOnly: true }).then(
        () => false,
        (error) => ["invalid-auth-token", "auth-revision-old"].includes(String(codeOf(error))),
      );
      respondWithJson(response, 200, { hasEnded });
    },
  });
}
