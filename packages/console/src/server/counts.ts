import type { ConnectionOptions } from "node:tls";
import { HttpError, type Route } from "@quorate/http";
import { OperationError, readSeriesCounts } from "@quorate/operations";
import { codeOf } from "@quorate/platform";
import type { Endpoints } from "./endpoint.ts";

/** The route for the aggregators' counts of series. It responds with null if no aggregator runs. */
export function countRoutes(
  { get }: Endpoints,
  tls: () => Promise<ConnectionOptions | undefined>,
): readonly Route[] {
  return [
    get("/counts", async ({ client }) => {
      try {
        return (await readSeriesCounts(client, { tls: await tls() })) ?? null;
      } catch (error) {
        if (codeOf(error) === "permission-denied")
          throw new HttpError(
            403,
            "The chart of active series needs the permission to read and write quorate-aggregator/",
          );
        throw error instanceof OperationError ? new HttpError(503, error.message) : error;
      }
    }),
  ];
}
