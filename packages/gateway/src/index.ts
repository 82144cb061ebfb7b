export {
  type AccessOptions,
  createGateway,
  defaultGatewayOptions,
  type GatewayDependencies,
  type GatewayMount,
  type GatewayOptions,
  type HealthInstruments,
} from "./gateway.ts";
export { createJsonGateway } from "./json/json-gateway.ts";
export {
  jsonPrefixes,
  type JsonGatewayOptions,
  type RpcClient,
  type RpcReceiver,
  type RpcRequests,
} from "./json/json-call.ts";
export { JsonSockets, type JsonSocketsOptions } from "./json/json-sockets.ts";
export {
  createDirectoryGateway,
  type DirectoryGatewayOptions,
} from "./directories/directory-gateway.ts";
export type { HttpCaller } from "./json/http-caller.ts";
export type { AlarmName, MemberHealth, MemberVersions } from "./member-health.ts";
