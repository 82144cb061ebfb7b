import type { Client } from "@quorate/client";
import {
  type AggregatorStatus,
  createTicket,
  PlacementStore,
  shardSetPrefix,
} from "@quorate/placement";
import { parseFields, redactUrl, toFields } from "@quorate/platform";
import { OperationError } from "../io/operation-error.ts";
import { failureReason } from "../io/failure-reason.ts";
import { callOptionsOf, type RequestOptions, requestPath } from "../io/remote-calls.ts";

/** An instance to ask. Its id and shard set are known only if it was found in the store. */
export interface InstanceAddress {
  readonly url: string;
  readonly id?: string | undefined;
  readonly shardSet?: number | undefined;
}

/**
 * An instance with its status, or with the reason why that could not be read. Its URL has no
 * secrets.
 */
export interface InstanceReport extends InstanceAddress {
  readonly status?: AggregatorStatus;
  readonly error?: string | undefined;
}

/** How to read the status of instances. */
export interface StatusOptions extends RequestOptions {
  /**
   * The store in which to create a ticket, if an instance hides texts from anonymous callers. It is
   * opened only then. No password goes to an instance.
   */
  readonly store?: () => Promise<{ readonly client: Client; readonly prefix?: string | undefined }>;
}

/**
 * Gets `/status` of an instance.
 * @throws {@link OperationError} unless an aggregator responds there.
 */
export async function readInstanceStatus(
  url: string,
  options: RequestOptions,
  headers: Readonly<Record<string, string>> = {},
): Promise<AggregatorStatus> {
  const { status, body } = await requestPath(url, "status", options, { headers });
  const value = parseFields(body);
  if (status === 200 && isStatus(value)) return value;
  const problem = `it answers ${status}, expected the status of an aggregator`;
  throw new OperationError(
    "bad-response",
    `Cannot read the status of ${redactUrl(url)}: ${problem}`,
  );
}

/** Gets the status of several instances at once. @throws Only the reason of `options.signal`. */
export async function readInstanceReports(
  instances: readonly InstanceAddress[],
  options: StatusOptions,
): Promise<readonly InstanceReport[]> {
  const reports = instances.map(async (instance) => {
    const shown = { ...instance, url: redactUrl(instance.url) };
    try {
      return { ...shown, status: await readDetails(instance, options) };
    } catch (error) {
      options.signal?.throwIfAborted();
      return { ...shown, error: failureReason(error) };
    }
  });
  return await Promise.all(reports);
}

/** Gets the status with its hidden texts, or without them if the caller cannot create a ticket. */
async function readDetails(
  { url, shardSet }: InstanceAddress,
  options: StatusOptions,
): Promise<AggregatorStatus> {
  const status = await readInstanceStatus(url, options);
  if (status.isRedacted !== true || options.store === undefined) return status;
  try {
    const { client, prefix } = await options.store();
    const placements = new PlacementStore(client, prefix === undefined ? {} : { prefix });
    const keys = shardSetPrefix(placements.prefix, shardSet ?? status.shardSet ?? 0);
    const authorization = await createTicket(client, keys, callOptionsOf(options));
    return await readInstanceStatus(url, options, { authorization });
  } catch {
    options.signal?.throwIfAborted();
    return status;
  }
}

/** Recognizes an aggregator's status by fields that no other program has at `/status`. */
function isStatus(value: unknown): value is AggregatorStatus {
  const { id, state, receivers } = toFields(value);
  return typeof id === "string" && typeof state === "string" && Array.isArray(receivers);
}
