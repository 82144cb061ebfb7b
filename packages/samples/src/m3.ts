import type { BatchWriter } from "./batch-writer.ts";
import type { JsonNode } from "./json-node.ts";
import { seriesKey, sizeOf } from "./series-key.ts";

/**
 * Reads samples in the JSON format of M3's coordinator. The request is one such object or a list of
 * them:
 *
 * ```json
 * { "tags": { "__name__": "up", "job": "a" }, "timestamp": "1534952005", "value": 1 }
 * ```
 */
export function readM3(request: JsonNode, writer: BatchWriter): void {
  writer.budget.check("series", request.length);
  for (const sample of request.isList ? request.list() : [request]) {
    const timestampMillis = timestampOf(sample.get("timestamp"));
    const given = sample.get("value");
    const value = given.exists ? given.number() : given.fail("a number");
    const tags = sample.get("tags").entries();
    const labels = tags.map(([name, text]) => ({ name, value: text.text() }));
    writer.budget.spend("bytes of labels", sizeOf(labels));
    const found = seriesKey(labels);
    if ("problem" in found) writer.skip("invalid-labels", found.problem);
    else {
      writer.beginSeries(found.key);
      writer.sample(timestampMillis, value);
      writer.endSeries();
    }
  }
}

/**
 * Parses a timestamp into Unix milliseconds. Accepts Unix seconds, as a number or a string, and RFC 3339.
 */
function timestampOf(node: JsonNode): number {
  const value = node.scalar();
  const seconds =
    typeof value === "string" && !/^-?\d{1,999}(\.\d{1,999})?$/.test(value)
      ? undefined
      : Number(value);
  const isTime =
    typeof value === "string" &&
    /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,999})?(Z|[-+]\d\d:\d\d)$/i.test(value);
  const millis =
    seconds === undefined
      ? isTime
        ? Date.parse(String(value))
        : NaN
      : Math.round(seconds * 1_000);
  return Number.isSafeInteger(millis)
    ? millis
    : node.fail('seconds such as "1534952005", or "2018-08-22T15:33:25Z"');
}
