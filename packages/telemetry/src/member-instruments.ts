import type { MemberCatalogue } from "./catalogue/member-catalogue.ts";
import type { extensiveRpcMetrics } from "./catalogue/rpc-metrics.ts";
import type { Instruments } from "./metric-registry.ts";

/** All instruments of a member, by metric name. */
export type MemberInstruments = Instruments<MemberCatalogue>;

/** Instruments that exist only with `--metrics extensive`. */
export type RpcHandlingInstruments = Instruments<typeof extensiveRpcMetrics>;
