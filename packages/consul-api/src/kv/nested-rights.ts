/**
 * etcd 3.4 checks no permission of a nested step. But every store checks those of an outer step,
 * even if it never runs.
 */
import { type Client, type Operation, type Txn } from "@quorate/client";

/**
 * Begins a transaction that needs the permissions for some steps, and never runs them. What is to
 * run goes into its `then`.
 */
export function withRightsFor(
  client: Client,
  steps: readonly Operation<unknown>[],
): Txn<readonly [], readonly Operation<unknown>[]> {
  return client.txn().else(...steps);
}
