/** What a process responds on its client and metrics ports while it runs no member. */
import { anyone, respondWithText, route, type Route, type RouteTable } from "@quorate/http";
import type { Recovery } from "@quorate/member";

/** Makes the routes. The process counts as alive, since a restart would change nothing. */
export function standbyRoutes(recovery: Pick<Recovery, "standby">): RouteTable {
  const get = (path: string, status: number, textOf: () => string): Route =>
    route({
      methods: ["GET"],
      path,
      access: anyone,
      handle: ({ response }) => respondWithText(response, status, `${textOf()}\n`),
    });
  const message = (): string => recovery.standby?.message ?? "it is starting";
  return {
    routes: [
      get("/livez", 200, () => "ok"),
      get("/readyz", 503, message),
      get("/health", 503, () => JSON.stringify({ health: "false", reason: message() })),
      get("/metrics", 200, () =>
        [
          "# TYPE etcd_server_has_leader gauge",
          "etcd_server_has_leader 0",
          "# TYPE quorate_standing_by gauge",
          `quorate_standing_by{reason="${recovery.standby?.reason ?? "joining"}"} 1`,
        ].join("\n"),
      ),
      route({
        methods: "any",
        path: "/*",
        access: anyone,
        handle: ({ response }) =>
          respondWithText(response, 503, `This member serves no clients: ${message()}\n`),
      }),
    ],
  };
}
