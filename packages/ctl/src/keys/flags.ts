/** The flags of `get`, `put` and `del`, which the steps of a transaction have too. */
import { choice, count, parsed, type Setting, type Settings, toggle } from "@quorate/program";
import { parseLeaseId } from "../lease/lease-id.ts";
import type { RangeFlags } from "./key-range.ts";
import type { PairFlags } from "./pairs.ts";

/** Flags of `quoratectl get`. */
export interface GetFlags extends Required<RangeFlags>, Required<PairFlags> {
  readonly rev: number | undefined;
  readonly limit: number | undefined;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
  readonly raw: boolean;
  readonly sortBy: "key" | "create" | "modify" | "version" | "value" | undefined;
  readonly order: "ascend" | "descend" | undefined;
  readonly consistency: "l" | "s" | undefined;
  readonly minModRev: number | undefined;
  readonly maxModRev: number | undefined;
  readonly minCreateRev: number | undefined;
  readonly maxCreateRev: number | undefined;
}

/** Flags of `quoratectl put`. */
export interface PutFlags {
  readonly lease: bigint | undefined;
  readonly prevKv: boolean;
  readonly ignoreValue: boolean;
  readonly ignoreLease: boolean;
  readonly hex: boolean;
}

/** Flags of `quoratectl del`. */
export interface DelFlags extends Required<RangeFlags> {
  readonly prevKv: boolean;
  readonly range: boolean;
  readonly hex: boolean;
}

/** A flag whose value is a revision. 0 means the same as leaving the flag out. */
export function revision(help: string): Setting<number | undefined> {
  return count({ min: 0, placeholder: "REVISION", help });
}

/** The flag `--hex`. */
export const hex: Setting<boolean> = toggle({ help: "print keys and values as \\x66\\x6f" });

/** The flag `--consistency`. */
export const consistency: Setting<"l" | "s" | undefined> = choice(["l", "s"], {
  help: "l is linearizable; s is serializable, which needs no quorum but may be stale",
});

/** The flags `--prefix` and `--from-key`. */
export const rangeFlags: Settings<Required<RangeFlags>> = {
  prefix: toggle({ help: "all keys that begin with KEY" }),
  fromKey: toggle({ help: "all keys from KEY on" }),
};

/** The flags of `get`. */
export const getFlags: Settings<GetFlags> = {
  ...rangeFlags,
  rev: revision("read the keys at this revision"),
  limit: count({ min: 0, help: "at most this many keys" }),
  keysOnly: toggle({ help: "leave the values out" }),
  printValueOnly: toggle({ help: "leave the keys out" }),
  countOnly: toggle({ help: "print only the number of keys" }),
  raw: toggle({ help: "print one value and no line end; fail if the key does not exist" }),
  hex,
  sortBy: choice(["key", "create", "modify", "version", "value"], {
    placeholder: "FIELD",
    help: "sort by key, create, modify, version or value",
  }),
  order: choice(["ascend", "descend"], { help: "sort order" }),
  consistency,
  minModRev: revision("only keys changed at or after this revision"),
  maxModRev: revision("only keys changed at or before this revision"),
  minCreateRev: revision("only keys created at or after this revision"),
  maxCreateRev: revision("only keys created at or before this revision"),
};

/** The flags of `put`. */
export const putFlags: Settings<PutFlags> = {
  lease: parsed(parseLeaseId, "a lease's ID in hexadecimal", {
    placeholder: "ID",
    help: "delete the key when this lease ends",
  }),
  prevKv: toggle({ help: "print the key and value that it replaces" }),
  ignoreValue: toggle({ help: "keep the current value" }),
  ignoreLease: toggle({ help: "keep the current lease" }),
  hex,
};

/** The flags of `del`. */
export const delFlags: Settings<DelFlags> = {
  ...rangeFlags,
  prevKv: toggle({ help: "print the deleted keys and values" }),
  range: toggle({ help: "ignored; for compatibility with etcdctl" }),
  hex,
};
