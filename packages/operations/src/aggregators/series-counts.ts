import type { Client } from "@quorate/client";
import {
  countsPrefix,
  createTicket,
  type Explosion,
  isSeriesCounts,
  type SeriesCounts,
} from "@quorate/placement";
import { parseFields, redactUrl } from "@quorate/platform";
import { OperationError } from "../io/operation-error.ts";
import { failureReason } from "../io/failure-reason.ts";
import { callOptionsOf, type RequestOptions, requestPath } from "../io/remote-calls.ts";
import { findInstances, type FoundInstances } from "./find-instances.ts";

/** All instances have the same counts, so a few attempts are enough. */
const attemptsMax = 3;

/**
 * Reads the active series of the cluster from a running instance.
 *
 * @param options - `found`: the instances, if the caller has already looked them up.
 * @returns Undefined if no instance runs.
 * @throws {@link OperationError} if none of them has counts; errors of the store.
 */
export async function readSeriesCounts(
  client: Client,
  options: RequestOptions & { readonly found?: FoundInstances },
): Promise<SeriesCounts | undefined> {
  const { instances, prefix } =
    options.found ?? (await findInstances(client, undefined, callOptionsOf(options)));
  const problems = [];
  for (const { url } of instances.slice(0, attemptsMax)) {
    try {
      let response = await requestPath(url, "counts", options);
      if (response.status === 401 || response.status === 403) {
        const authorization = await createTicket(
          client,
          countsPrefix(prefix),
          callOptionsOf(options),
        );
        response = await requestPath(url, "counts", options, { headers: { authorization } });
      }
      const value = parseFields(response.body);
      if (isSeriesCounts(value)) return value;
      const { error } = value;
      problems.push(
        `${redactUrl(url)}: ${typeof error === "string" ? error : "expected an aggregator"}`,
      );
    } catch (error) {
      if (!(error instanceof OperationError)) throw error;
      options.signal?.throwIfAborted();
      problems.push(failureReason(error));
    }
  }
  if (problems.length === 0) return undefined;
  throw new OperationError(
    "bad-response",
    `Cannot read the counts of series: ${problems.join("; ")}`,
  );
}

/** One sentence about an explosion, without its final stop. */
export function describeExplosion(explosion: Explosion): string {
  const { metric, job, labels, series, usualSeries, state, detail } = explosion;
  const where = job === "" ? metric : `${metric} of job ${JSON.stringify(job)}`;
  const outcome = state === "removed" ? `removed ${detail}` : detail;
  return `${labels.join(", ")} in ${where}: from about ${usualSeries} to ${series} series; ${outcome}`;
}
