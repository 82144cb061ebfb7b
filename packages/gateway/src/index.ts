export { createDirectoryGateway } from "./directories/directory-gateway.ts";
export { createGateway, type GatewayDependencies, type GatewayOptions } from "./gateway.ts";
export type { HttpCaller } from "./json/http-caller.ts";
export { jsonPrefixes, type RpcReceiver } from "./json/json-call.ts";
export { createJsonGateway } from "./json/json-gateway.ts";
export { JsonSockets } from "./json/json-sockets.ts";
export type { AlarmName, MemberHealth, MemberVersions } from "./member-health.ts";
