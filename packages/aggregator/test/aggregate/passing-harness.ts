import type { CompiledRules } from "@quorate/rules";
import type { AggregationOptions } from "../../src/aggregate/aggregation.ts";
import { Ingester } from "../../src/aggregate/ingester.ts";
import { SeriesOrder } from "../../src/remote-write/pass-through/series-order.ts";
import { Harness } from "./harness.ts";

/** A harness that remembers what has passed through, as a shard set does. */
export function harnessOf(
  rules: string | CompiledRules,
  options: Partial<AggregationOptions> = {},
): Harness {
  const it = new Harness(rules, { passesOriginals: true, ...options });
  const order = new SeriesOrder();
  it.declaresGauges = false;
  it.ingester = new (class extends Ingester {
    override ingest(...[batch, arrival, share]: Parameters<Ingester["ingest"]>) {
      const result = super.ingest(batch, arrival, share);
      const passing = result.passThrough.finish();
      if (passing !== undefined) order.add(arrival.tenant, passing, arrival.receivedMillis, 0);
      return result;
    }
  })(it.aggregation, order);
  return it;
}
