export { startServer, type RunningServer, type ServerEvents } from "./server.ts";
export { loadOptions, type LoadedOptions } from "./config/load.ts";
export type { ClusterOptions, MemberOptions, ServerOptions } from "./config/options.ts";
/** @deprecated Import these from `@quorate/snapshot`. */
export {
  RestoreError,
  restoreSnapshot,
  type Restored,
  type RestoreOptions,
} from "@quorate/snapshot";
export { protocolVersion, softwareVersion } from "./version.ts";
export type { AutoCompaction } from "@quorate/member";
