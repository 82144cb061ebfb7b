export {
  type AccessOptions,
  createGateway,
  defaultGatewayOptions,
  type GatewayDependencies,
  type GatewayMount,
  type GatewayOptions,
  type HealthInstruments,
} from "./gateway.ts";
export type { RpcClient, RpcReceiver, RpcRequests } from "./json/json-call.ts";
export type { HttpCaller } from "./json/http-caller.ts";
export type { AlarmName, MemberHealth, MemberVersions } from "./member-health.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { createJsonGateway } from "./json/json-gateway.ts";
export { jsonPrefixes, type JsonGatewayOptions } from "./json/json-call.ts";
export { JsonSockets, type JsonSocketsOptions } from "./json/json-sockets.ts";
export {
  createDirectoryGateway,
  type DirectoryGatewayOptions,
} from "./directories/directory-gateway.ts";
