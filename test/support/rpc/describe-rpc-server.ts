import { describe } from "node:test";
import { describeConnections } from "./connection-compliance.ts";
import { type RpcServerFactory, type Run, startHarness } from "./harness.ts";
import { describeStreamingCalls } from "./stream-compliance.ts";
import { describeUnaryCalls } from "./unary-compliance.ts";

/**
 * Registers the tests that every implementation of `RpcServer` must pass, with `node:test`.
 *
 * @param name - Name of the implementation, for the report.
 */
export function describeRpcServer(name: string, factory: RpcServerFactory): void {
  const run: Run = async (methods, body, options) => {
    const harness = await startHarness(factory, methods, options);
    try {
      await body(harness);
    } finally {
      await harness.close();
    }
  };
  describe(name, () => {
    describeUnaryCalls(run);
    describeStreamingCalls(run);
    describeConnections(run);
  });
}
