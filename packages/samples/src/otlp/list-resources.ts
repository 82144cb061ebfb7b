import { InputBudget } from "../input-limits.ts";
import { parseJson } from "../json-node.ts";
import type { SeriesKey } from "../labels.ts";
import type { Input } from "../sample-sink.ts";
import { AttributeReader } from "./attributes.ts";
import { FieldReader } from "./field-reader.ts";
import { toProtobuf } from "./json.ts";
import { PointLabels } from "./point-labels.ts";
import { ResourceReader } from "./resource.ts";
import * as schema from "./schema.ts";

/** The identity of an OTLP resource, such as one process. */
export interface OtlpResource {
  /**
   * The labels that the resource adds to its series. Receivers can tell resources apart only by
   * these.
   */
  readonly labels: SeriesKey;
  /** A hash of all the resource's attributes. */
  readonly digest: string;
}

/**
 * Lists the resources of an OTLP request; none for other formats.
 *
 * @param input - A request that `readBatch` has already accepted. No limits are checked here.
 */
export function listOtlpResources({ format, bytes, otlp }: Input): readonly OtlpResource[] {
  if (format !== "otlp" && format !== "otlp-json") return [];
  const title = "OTLP resources";
  const budget = new InputBudget(title, false);
  const encoded =
    format === "otlp"
      ? bytes
      : toProtobuf(parseJson(bytes, title, budget), schema.resourcesOfRequest, budget);
  const reader = new FieldReader(encoded, budget);
  const resources = new ResourceReader(reader, new AttributeReader(reader), otlp);
  const parts = new PointLabels();
  const found: OtlpResource[] = [];
  while (reader.next(schema.request)) {
    const outerEnd = reader.enter();
    const { labels, digest } = resources.resource();
    reader.leave(outerEnd);
    parts.encode([...labels], undefined);
    const sorted = Buffer.concat([parts.head.bytes(), parts.middle.bytes()]);
    found.push({ labels: sorted.toString("latin1"), digest });
  }
  return found;
}
