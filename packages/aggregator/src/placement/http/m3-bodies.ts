/**
 * The request bodies of M3's placement API, in protobuf's JSON: a field may be named `num_shards`
 * or `numShards`, null means absent, and numbers may be strings. An absent number becomes NaN, so
 * that the placement's validation reports it together with all other problems.
 */
import { HttpError } from "@quorate/http";
import { z } from "zod";
import type { Instance, NewInstance, Placement, Shard } from "@quorate/placement";

/** The most instances in one list of a request. */
const maxInstances = 1_024;
/**
 * The most distinct cut-over and cut-off times. Validation checks every shard's owner at each of
 * them.
 */
const maxSwitchTimes = 100;

function message<Shape extends z.ZodRawShape>(shape: Shape) {
  const toCamelCase = (name: string) =>
    name.replace(/_[a-z]/g, (part) => part.slice(1).toUpperCase());
  return z.preprocess((value) => {
    if (typeof value !== "object" || value === null) return value;
    const fields = Object.entries(value).filter(([, each]) => each !== null);
    return Object.fromEntries(fields.map(([name, each]) => [toCamelCase(name), each]));
  }, z.object(shape));
}

/**
 * The schema of an array, or of an object's values. The length is checked before any element is
 * parsed.
 */
function list<Element extends z.ZodType>(element: Element, maxLength = maxInstances) {
  return z.preprocess((value = []) => {
    const values = typeof value === "object" && value !== null ? Object.values(value) : value;
    if (!Array.isArray(values) || values.length <= maxLength) return values;
    throw new HttpError(413, `A list has more than ${maxLength} instances`);
  }, z.array(element));
}

const text = z.string().default("");
const number = z.union([z.number(), z.string().min(1).transform(Number)], "expected a number");
const required = number.default(Number.NaN);

const instanceFields = {
  id: text,
  endpoint: text,
  hostname: text,
  port: required,
  isolationGroup: text,
  weight: number.optional(),
};

/** Converts an instance from M3's form, in which an endpoint may lack the scheme. */
function toInstance(fields: z.output<z.ZodObject<typeof instanceFields>>): NewInstance {
  const { id, isolationGroup, weight } = fields;
  const endpoint = fields.endpoint || `${fields.hostname}:${fields.port}`;
  const url = endpoint.includes("://") ? endpoint : `http://${endpoint}`;
  return { id, url, isolationGroup, ...(weight !== undefined && { weight }) };
}

/**
 * A timestamp in nanoseconds, rounded to milliseconds. M3's largest value means "never", and
 * becomes 0.
 */
const instant = number
  .default(0)
  .transform((nanos) => (nanos >= 2 ** 63 ? 0 : Math.round(nanos / 1e6)));

/**
 * A shard in M3's form. Its state is later derived from its cut-over and cut-off times. A shard
 * that is LEAVING without a cut-off time counts as already gone.
 */
const shard = message({
  id: number.default(0),
  state: z.unknown().optional(),
  sourceId: text,
  cutoverNanos: instant,
  cutoffNanos: instant,
}).transform(
  ({
    id,
    state,
    sourceId: source,
    cutoverNanos: cutoverMillis,
    cutoffNanos: cutoffMillis,
  }): Shard => ({
    id,
    state: "available",
    cutoverMillis,
    ...((cutoffMillis > 0 || state === "LEAVING" || state === 2) && { cutoffMillis }),
    ...(source !== "" && { source }),
  }),
);

const placed = message({
  ...instanceFields,
  shardSetId: required,
  shards: list(shard, Infinity),
}).transform(({ shards, shardSetId: shardSet, ...fields }): Instance => ({
  weight: 1,
  ...toInstance(fields),
  shardSet,
  shards: shards.sort((one, other) => one.id - other.id || one.cutoverMillis - other.cutoverMillis),
}));

/** A placement in M3's form, not validated yet. It lacks `windowMillis`, which M3 does not have. */
const placement = message({
  instances: list(placed),
  numShards: required,
  replicaFactor: required,
  maxShardSetId: number.default(0),
}).transform(({ instances, ...fields }) => {
  const instants = instances.flatMap(({ shards }) =>
    shards.flatMap(({ cutoverMillis, cutoffMillis = 0 }) => [cutoverMillis, cutoffMillis]),
  );
  if (new Set(instants).size > maxSwitchTimes)
    throw new HttpError(
      413,
      `The shards have more than ${maxSwitchTimes} different cutover and cutoff times`,
    );
  const lastShardSet = Math.max(fields.maxShardSetId, ...instances.map(({ shardSet }) => shardSet));
  return { shardCount: fields.numShards, replicas: fields.replicaFactor, lastShardSet, instances };
});

const instances = list(message(instanceFields).transform(toInstance));
const ids = list(z.coerce.string());

interface Bodies {
  init: { instances: NewInstance[]; numShards: number; replicationFactor: number };
  add: { instances: NewInstance[] };
  remove: { instanceIds: string[] };
  replace: { leavingInstanceIDs: string[]; candidates: NewInstance[] };
  set: { version: number; confirm: boolean; placement: Omit<Placement, "windowMillis"> };
}

/** The schemas of the request bodies, by operation. */
export const bodies: { readonly [Name in keyof Bodies]: z.ZodType<Bodies[Name]> } = {
  init: message({ instances, numShards: required, replicationFactor: required }),
  add: message({ instances }),
  remove: message({ instanceIds: ids }),
  replace: message({ leavingInstanceIDs: ids, candidates: instances }),
  set: message({
    version: number.default(0),
    confirm: z.boolean().default(false),
    placement: placement.prefault({}),
  }),
};
