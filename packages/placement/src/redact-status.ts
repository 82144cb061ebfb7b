import type { AggregatorStatus } from "./aggregator-status.ts";

/**
 * A status with `hidden` in place of each text that may quote tenants, senders, labels, rules or a
 * receiver's response.
 */
export function redactStatus(status: AggregatorStatus, hidden: string): AggregatorStatus {
  const { receivers, warnings = [], rules = {} } = status;
  const { unreadable = [], lost, lastLateChange } = rules;
  return {
    ...status,
    windowsWaitFor: status.windowsWaitFor && hidden,
    lateSenders: status.lateSenders?.map((each) => ({ ...each, sender: hidden })),
    passed: status.passed?.map((each) => ({ ...each, rule: hidden, metrics: [] })),
    savings: status.savings && {
      ...status.savings,
      rules: status.savings.rules.map((each, at) => ({
        ...each,
        // Readers add up the figures of one name.
        rule: `${hidden} ${at + 1}`,
        lostTo: each.lostTo.map(() => hidden),
      })),
    },
    budgets: status.budgets?.map(({ pool, exceeded, ...rest }) => ({
      ...rest,
      budget: hidden,
      pool: pool && hidden,
      exceeded: exceeded && { ...exceeded, metric: hidden, label: hidden },
    })),
    receivers: receivers.map(({ lastError, freshness, ...rest }) => ({
      ...rest,
      lastError: lastError && { ...lastError, reason: hidden },
      freshness: freshness?.map((each) => ({ ...each, cause: each.cause && hidden })),
    })),
    warnings: warnings.map(() => hidden),
    explosions: status.explosions?.map((each) => ({
      ...each,
      metric: hidden,
      job: "",
      labels: [],
      detail: "",
      rules: undefined,
    })),
    rules: {
      ...rules,
      // The entry with the empty key has the store's own error.
      unreadable: unreadable.map((each) =>
        each.key === "" ? each : { ...each, key: hidden, problem: hidden },
      ),
      lost: lost && { ...lost, namespaces: lost.namespaces.map(() => hidden) },
      lastLateChange: lastLateChange && { ...lastLateChange, namespace: hidden },
    },
  };
}
