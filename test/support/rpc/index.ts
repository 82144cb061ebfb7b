// For other packages only. These stay because they were released; new ones go into ../internal.ts.
export { describeRpcServer } from "./describe-rpc-server.ts";
export { type Harness, startHarness } from "./harness.ts";
export { connectRaw, frame, openRaw, rawOutcome } from "./raw-call.ts";
export { type ClientCallOptions, RpcClient } from "./rpc-client.ts";
