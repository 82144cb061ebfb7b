import {
  RangeRequestSortOrder,
  RangeRequestSortTarget,
  type RangeRequestInit,
  type RangeResponse,
} from "@quorate/api";

import { toHeader, KeyValue, type Header } from "./key-value.ts";
import { toWireRange, type KeyRange } from "./key-range.ts";
import { checkChoice, checkOptions, type OptionNames } from "../option-names.ts";

/** Options of a range read. */
export interface RangeOptions {
  /** Reads at this revision; 0 means the newest. @default 0 */
  readonly revision?: number;
  /** Maximum number of pairs returned; 0 means all. @default 0 */
  readonly limit?: number;
  /** @default by key, ascending */
  readonly sort?: {
    readonly by: "key" | "version" | "create-revision" | "mod-revision" | "value";
    readonly order?: "ascending" | "descending";
  };
  /** Omits the values. @default false */
  readonly keysOnly?: boolean;
  /** Returns only the count. @default false */
  readonly countOnly?: boolean;
  /**
   * Reads the local state of one member, without asking a quorum. It may be outdated. @default
   * false
   */
  readonly serializable?: boolean;
  /** Keeps pairs changed at or after this revision. @default no bound */
  readonly minModRevision?: number;
  /** Keeps pairs changed at or before this revision. @default no bound */
  readonly maxModRevision?: number;
  /** Keeps pairs created at or after this revision. @default no bound */
  readonly minCreateRevision?: number;
  /** Keeps pairs created at or before this revision. @default no bound */
  readonly maxCreateRevision?: number;
}

/** Result of a range read. */
export interface RangeResult {
  readonly header: Header;
  /** Store revision of the read. Watch from the next one to miss nothing. */
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
  /** Number of keys in the range, regardless of the limit and the revision bounds. */
  readonly count: number;
  /** Whether the limit left pairs out. */
  readonly more: boolean;
}

/** The names of {@link RangeOptions}. @internal */
export const rangeOptionNames: OptionNames<RangeOptions> = {
  revision: true,
  limit: true,
  sort: true,
  keysOnly: true,
  countOnly: true,
  serializable: true,
  minModRevision: true,
  maxModRevision: true,
  minCreateRevision: true,
  maxCreateRevision: true,
};

const sortTargets = {
  key: RangeRequestSortTarget.KEY,
  version: RangeRequestSortTarget.VERSION,
  "create-revision": RangeRequestSortTarget.CREATE,
  "mod-revision": RangeRequestSortTarget.MOD,
  value: RangeRequestSortTarget.VALUE,
} as const;

/** Builds the wire request of a read. @internal */
export function toRangeRequest(
  range: KeyRange,
  options: RangeOptions,
  namespace: Uint8Array,
): RangeRequestInit {
  const { sort } = options;
  if (sort !== undefined) {
    checkOptions("read", sort, { by: true, order: true }, "sort.");
    checkChoice("read", "sort.by", sort.by, Object.keys(sortTargets));
    checkChoice("read", "sort.order", sort.order, ["ascending", "descending"]);
  }
  return {
    ...toWireRange(range, namespace),
    revision: options.revision ?? 0,
    limit: options.limit ?? 0,
    keysOnly: options.keysOnly ?? false,
    countOnly: options.countOnly ?? false,
    serializable: options.serializable ?? false,
    minModRevision: options.minModRevision ?? 0,
    maxModRevision: options.maxModRevision ?? 0,
    minCreateRevision: options.minCreateRevision ?? 0,
    maxCreateRevision: options.maxCreateRevision ?? 0,
    ...(sort === undefined
      ? {}
      : {
          sortTarget: sortTargets[sort.by],
          sortOrder:
            sort.order === "descending"
              ? RangeRequestSortOrder.DESCEND
              : RangeRequestSortOrder.ASCEND,
        }),
  };
}

/** Parses the wire response of a read. @internal */
export function toRangeResult(response: RangeResponse, namespaceLength: number): RangeResult {
  const header = toHeader(response.header);
  return {
    header,
    revision: header.revision,
    kvs: response.kvs.map((kv) => new KeyValue(kv, namespaceLength)),
    count: response.count,
    more: response.more,
  };
}
