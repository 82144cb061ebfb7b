export { openArrivals } from "./aggregator.ts";
export { fileSource, readLines, type TextSource, textSource } from "./read-series.ts";
export type { RemoteSource } from "./remote-source.ts";
export type { Progress, SeriesSources } from "./stream-series.ts";
