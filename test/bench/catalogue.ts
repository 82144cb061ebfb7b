import type { Question } from "./question.ts";
import { connectionsQuestion } from "./questions/connections.ts";
import { gigabytesQuestion } from "./questions/gigabytes.ts";
import { keepAliveQuestion } from "./questions/keep-alive.ts";
import { listQuestion } from "./questions/list.ts";
import { manyKeysQuestion } from "./questions/many-keys.ts";
import { mixQuestion } from "./questions/mix.ts";
import { openLoopQuestion } from "./questions/open-loop.ts";
import { overloadQuestion } from "./questions/overload.ts";
import { putQuestion } from "./questions/put.ts";
import { rangeQuestion } from "./questions/range.ts";
import { ruleChangeQuestion } from "./questions/rule-change.ts";
import { startQuestion } from "./questions/start.ts";
import { txnQuestion } from "./questions/txn.ts";
import { watchQuestion } from "./questions/watch.ts";

/** Every question, in the order of the table. */
export const questions: readonly Question[] = [
  putQuestion("put-1", { connections: 1, callsPerConnection: 1 }),
  putQuestion("put-100x1", { connections: 100, callsPerConnection: 1 }),
  putQuestion("put-100x100", { connections: 100, callsPerConnection: 100 }),
  openLoopQuestion,
  rangeQuestion("range-100x10", "table"),
  listQuestion,
  txnQuestion,
  mixQuestion,
  watchQuestion({
    name: "watch-1000",
    group: "table",
    watchers: (scale) => scale.watchers,
  }),
  keepAliveQuestion({
    name: "keep-alive-20000",
    group: "table",
    leases: (scale) => scale.leases,
    leaseIdFirst: 1_000_000,
    renewalsInFlight: 20,
  }),
  startQuestion,
  manyKeysQuestion,
  gigabytesQuestion,
  rangeQuestion("range-100000-keys", "scale"),
  watchQuestion({
    name: "watchers-10000",
    group: "scale",
    watchers: (scale) => scale.manyWatchers,
  }),
  keepAliveQuestion({
    name: "leases-100000",
    group: "scale",
    leases: (scale) => scale.manyLeases,
    leaseIdFirst: 2_000_000,
    renewalsInFlight: 1_000,
  }),
  connectionsQuestion,
  overloadQuestion,
  ruleChangeQuestion,
];
