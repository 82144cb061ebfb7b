// For other packages only. These stay because they were released; new ones go into ../internal.ts.
// For simulated networks: what `ClientOptions.runtime.createChannel` takes and returns.
export {
  CallError,
  type BidiCall,
  type BidiListener,
  type CallSettings,
  type Channel,
  type ChannelCall,
  type ServerStreamCall,
} from "../endpoints/channel.ts";
export { parseEndpoint, type EndpointAddress } from "../endpoints/endpoint-address.ts";
export type { ResolvedOptions } from "../resolved-options.ts";
export type { ChannelFactory, Runtime } from "../runtime.ts";
// What a scripted server decodes and encodes.
export { services, type TxnRequest } from "@quorate/api";
