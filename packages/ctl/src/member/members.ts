import type { Member, StatusResponse } from "@quorate/api";
import type { CallOptions, Client } from "@quorate/client";
import { failureReason } from "@quorate/operations";
import { codeOf } from "@quorate/platform";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";

/** The status response of an endpoint, or the error that the call failed with. */
export type Report =
  | { readonly endpoint: string; readonly status: StatusResponse }
  | { readonly endpoint: string; readonly status?: undefined; readonly error: unknown };

/** The member list from the first endpoint that responds. Needs no quorum. */
export async function listMembers(context: Context): Promise<readonly Member[]> {
  const { cluster, endpoints } = await context.client();
  const done = new AbortController();
  // All endpoints are asked at once, since any of them may hang, be a learner or have stopped
  // serving.
  const asked = endpoints.map((endpoint) =>
    cluster.memberList({ linearizable: false }, { endpoint, signal: done.signal }),
  );
  try {
    return (await Promise.any(asked)).members;
  } catch (error) {
    throw error instanceof AggregateError ? error.errors[0] : error;
  } finally {
    done.abort();
  }
}

/** The member with this ID in hexadecimal, or else with this name. @throws {@link Failure} */
export function findMember(members: readonly Member[], word: string): Member {
  const id = /^[0-9a-f]{1,16}$/i.test(word) ? BigInt(`0x${word}`) : undefined;
  const named = members.filter(({ name }) => name !== "" && name === word);
  const found =
    members.find((each) => each.id === id) ?? (named.length === 1 ? named[0] : undefined);
  if (found !== undefined) return found;
  const problem = named.length > 1 ? "several members have this name" : "there is no such member";
  throw new Failure(
    "error",
    `Cannot find "${word}": ${problem}; expected ${members.map(memberText).join(", ")}`,
  );
}

/** A member's name in messages: `one (8e9e05c52164694d)`. */
export function memberText({ id, name }: Member): string {
  return name === "" ? id.toString(16) : `${name} (${id.toString(16)})`;
}

/** The endpoints to work on: `--endpoints`, or with `--cluster` the client URLs of all members. */
export async function endpointsOf(
  context: Context,
  flags: { readonly cluster: boolean },
): Promise<readonly string[]> {
  if (!flags.cluster) return context.globals.endpoints;
  return (await listMembers(context)).flatMap(({ clientUrls }) => clientUrls);
}

/**
 * Call options for a quick call to one member, which may hang. The limit is a signal, because with
 * a deadline the client would keep waiting for a member that is down. Without `--command-timeout`,
 * the client's own limits apply, which allow for a distant member.
 */
export function quickCallOptions({ globals }: Context): CallOptions {
  const limitMillis = globals["command-timeout"];
  return limitMillis === undefined ? {} : { signal: AbortSignal.timeout(limitMillis) };
}

/**
 * Call options for a call whose duration grows with the data: an hour, unless `--command-timeout`
 * is given.
 */
export function longCallOptions({ globals }: Context): CallOptions {
  return { deadlineMillis: globals["command-timeout"] ?? 3_600_000 };
}

/**
 * Connects to an endpoint after checking that it responds, so that a long deadline is not spent on
 * a dead one.
 */
export async function connectIfAlive(context: Context, endpoint: string): Promise<Client> {
  const report = await askStatus(context, endpoint);
  if (report.status === undefined) throw report.error;
  return context.memberClient(endpoint);
}

/** Asks an endpoint for its status. */
export async function askStatus(context: Context, endpoint: string): Promise<Report> {
  // The password is asked for first, so that typing it does not count against the time limit.
  await context.credentials();
  try {
    const client = await context.memberClient(endpoint);
    return { endpoint, status: await client.maintenance.status({}, quickCallOptions(context)) };
  } catch (error) {
    return { endpoint, error };
  }
}

/**
 * Asks each member for its status. The results are in the order of `members`; undefined for one
 * that has never started.
 */
export async function askMembers(
  context: Context,
  members: readonly Member[],
): Promise<ReadonlyArray<Report | undefined>> {
  // `--endpoints` are asked too: behind a tunnel or in a container, the advertised URLs may be
  // unreachable.
  const endpoints = new Set([
    ...context.globals.endpoints,
    ...members.flatMap(({ clientUrls }) => clientUrls),
  ]);
  const reports = await Promise.all([...endpoints].map((endpoint) => askStatus(context, endpoint)));
  return members.map(({ id, clientUrls: [endpoint] }) => {
    const own = reports.find(({ status }) => status?.header?.memberId === id);
    if (own !== undefined || endpoint === undefined) return own;
    const other = reports.find((report) => report.endpoint === endpoint);
    return other?.status === undefined
      ? other
      : { endpoint, error: "another member responds there" };
  });
}

/** Why a call to one member failed, in a few words. */
export function failureText(error: unknown): string {
  const isLate =
    codeOf(error) === "deadline-exceeded" ||
    (error instanceof Error && error.cause instanceof Error && error.cause.name === "TimeoutError");
  return isLate ? "no response in time" : failureReason(error);
}
