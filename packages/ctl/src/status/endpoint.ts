/** `endpoint status`, `health` and `hashkv`, with the output of etcdctl. */
import { AlarmRequestAlarmAction, type StatusResponse } from "@quorate/api";
import { ServerError } from "@quorate/client";
import { sizeText } from "@quorate/operations";
import { alarmName } from "../maintenance/alarm.ts";
import {
  askStatus,
  quickCallOptions,
  endpointsOf,
  failureText,
  longCallOptions,
  connectIfAlive,
} from "../member/members.ts";
import type { Context } from "../program/context.ts";
import { headerFields, printResult, printRows, wireForm } from "../program/etcdctl-output.ts";
import { Failure } from "../program/failure.ts";

interface Flags {
  readonly cluster: boolean;
}

const statusHeading = [
  "endpoint",
  "id",
  "version",
  "storage version",
  "db size",
  "in use",
  "not in use",
  "quota",
  "is leader",
  "is learner",
  "raft term",
  "raft index",
  "raft applied index",
  "errors",
  "downgrade target version",
  "downgrade enabled",
];

/** Prints the status of each endpoint. */
export async function status(context: Context, flags: Flags): Promise<void> {
  const endpoints = await endpointsOf(context, flags);
  const found: Array<readonly [string, StatusResponse]> = [];
  for (const report of await Promise.all(endpoints.map((each) => askStatus(context, each)))) {
    if (report.status !== undefined) found.push([report.endpoint, report.status]);
    else
      context.output.note(
        `Failed to get the status of endpoint ${report.endpoint} (${failureText(report.error)})`,
      );
  }
  if (context.globals.output === "fields") {
    await printResult(context.output, undefined, found.flatMap(statusFields));
  } else {
    const form = found.map(([Endpoint, each]) => ({
      Endpoint,
      Status: wireForm("StatusResponse", each),
    }));
    await printRows(context, form, statusHeading, found.map(statusRow));
  }
  checkAll(found.length, endpoints.length, "respond");
}

/** Checks that each endpoint can serve a linearizable read, and that there is no alarm. */
export async function health(context: Context, flags: Flags): Promise<void> {
  const { output, globals } = context;
  const endpoints = await endpointsOf(context, flags);
  await context.credentials();
  const results = await Promise.all(
    endpoints.map(async (endpoint) => {
      const beginMillis = performance.now();
      const error = await healthProblem(context, endpoint).catch(failureText);
      return {
        endpoint,
        health: error === undefined,
        took: `${(performance.now() - beginMillis).toFixed(3)}ms`,
        error,
      };
    }),
  );
  if (globals.output === undefined || globals.output === "simple") {
    for (const { endpoint, took, error } of results) {
      if (error === undefined)
        output.write(`${endpoint} is healthy: successfully committed proposal: took = ${took}\n`);
      else output.note(`${endpoint} is unhealthy: failed to commit proposal: ${error}`);
    }
  } else {
    const rows = results.map((each) => [
      each.endpoint,
      String(each.health),
      each.took,
      each.error ?? "",
    ]);
    await printRows(context, results, ["endpoint", "health", "took", "error"], rows);
  }
  checkAll(results.filter((each) => each.health).length, endpoints.length, "are healthy");
}

/** Prints a hash of each endpoint's keys. */
export async function hashKv(
  context: Context,
  flags: Flags & { readonly rev: number | undefined },
): Promise<void> {
  const endpoints = await endpointsOf(context, flags);
  const form: object[] = [];
  const rows: string[][] = [];
  for (const endpoint of endpoints) {
    try {
      const { maintenance } = await connectIfAlive(context, endpoint);
      const response = await maintenance.hashKv(
        { revision: flags.rev ?? 0 },
        longCallOptions(context),
      );
      form.push({ Endpoint: endpoint, HashKV: wireForm("HashKVResponse", response) });
      rows.push([endpoint, String(response.hash), String(response.hashRevision)]);
    } catch (error) {
      context.output.note(`Failed to get the hash of endpoint ${endpoint} (${failureText(error)})`);
    }
  }
  await printRows(context, form, ["endpoint", "hash", "hash revision"], rows);
  checkAll(rows.length, endpoints.length, "respond");
}

async function healthProblem(context: Context, endpoint: string): Promise<string | undefined> {
  const client = await context.memberClient(endpoint);
  const limit = quickCallOptions(context);
  try {
    await client.get("health", limit);
  } catch (error) {
    // "Permission denied" counts as healthy: the member had to reach a quorum to give that
    // response.
    if (!(error instanceof ServerError) || error.code !== "permission-denied") throw error;
  }
  const { alarms } = await client.maintenance.alarm({ action: AlarmRequestAlarmAction.GET }, limit);
  return alarms.length === 0 ? undefined : `Active Alarm(s): ${alarms.map(alarmName).join(" ")}`;
}

function checkAll(good: number, all: number, what: string): void {
  if (good < all) throw new Failure("error", `Only ${good} of ${all} endpoints ${what}`);
}

function statusRow([endpoint, each]: readonly [string, StatusResponse]): string[] {
  return [
    endpoint,
    (each.header?.memberId ?? 0n).toString(16),
    each.version,
    each.storageVersion,
    sizeText(each.dbSize),
    sizeText(each.dbSizeInUse),
    `${each.dbSize === 0 ? 0 : 100 - Math.floor((100 * each.dbSizeInUse) / each.dbSize)}%`,
    sizeText(each.dbSizeQuota),
    each.leader === each.header?.memberId,
    each.isLearner,
    each.raftTerm,
    each.raftIndex,
    each.raftAppliedIndex,
    each.errors.join(", "),
    each.downgradeInfo?.targetVersion ?? "",
    each.downgradeInfo?.enabled ?? false,
  ].map(String);
}

function statusFields([endpoint, each]: readonly [string, StatusResponse]): string[] {
  const fields = {
    Version: JSON.stringify(each.version),
    StorageVersion: JSON.stringify(each.storageVersion),
    DBSize: each.dbSize,
    DBSizeInUse: each.dbSizeInUse,
    DBSizeQuota: each.dbSizeQuota,
    Leader: each.leader,
    IsLearner: each.isLearner,
    RaftIndex: each.raftIndex,
    RaftTerm: each.raftTerm,
    RaftAppliedIndex: each.raftAppliedIndex,
    Errors: `[${each.errors.join(" ")}]`,
    Endpoint: JSON.stringify(endpoint),
    DowngradeTargetVersion: JSON.stringify(each.downgradeInfo?.targetVersion ?? ""),
    DowngradeEnabled: each.downgradeInfo?.enabled ?? false,
  };
  return [
    ...headerFields(each.header),
    ...Object.entries(fields).map(([name, value]) => `"${name}" : ${value}`),
    "",
  ];
}
