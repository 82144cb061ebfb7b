import { pipeline } from "node:stream/promises";
import { type Access, type Route, route } from "@quorate/http";
import { namingPermission } from "./refusals.ts";
import type { Visitor } from "./visitor.ts";

/**
 * The route that streams the file of `quoratectl snapshot save`. The store sends it only to root.
 * If the stream breaks or its checksum is wrong, the response is cut off, so that the browser saves
 * nothing.
 */
export function backupRoute(access: Access<Visitor>, now: () => number): Route {
  return route({
    methods: ["GET"],
    path: "/backup",
    access,
    handle: async ({ response }, { client }) => {
      const left = new AbortController();
      response.once("close", () => left.abort());
      const chunks = client.snapshot({ signal: left.signal })[Symbol.asyncIterator]();
      // The first chunk comes before the headers, so that a refusal gets its own status.
      const first = await namingPermission({ path: "/backup", isChange: false }, () =>
        chunks.next(),
      );
      const time = new Date(now()).toISOString().replaceAll(/[-:]|\.\d+/g, "");
      response.writeHead(200, {
        "Content-Type": "application/octet-stream",
        "Content-Disposition": `attachment; filename="quorate-${time}.db"`,
        "Cache-Control": "no-store",
      });
      if (first.done !== true) response.write(first.value);
      // The pipeline destroys the response on any failure, which is all that the browser can still
      // be told.
      await pipeline({ [Symbol.asyncIterator]: () => chunks }, response).catch(() => undefined);
    },
  });
}
