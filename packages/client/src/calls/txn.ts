import {
  CompareCompareResult,
  CompareCompareTarget,
  type CompareInit,
  type TxnRequestInit,
  type TxnResponse,
} from "@quorate/api";

import { toBytes, type Bytes } from "../bytes.ts";
import { InvalidArgumentError } from "../errors.ts";
import { toHeader, type Header } from "./key-value.ts";
import { toWireRange, type KeyRange } from "./key-range.ts";
import { toLeaseId, type LeaseReference } from "../leases/lease-reference.ts";
import { unexpected, type Operation } from "./operation.ts";
import { checkChoice, checkOptions } from "../option-names.ts";
import { callOptionNames, type CallOptions } from "../options.ts";

/** How a condition compares the stored field with the given value. */
export type CompareOperator = "==" | "!=" | "<" | ">";

/** One condition of a transaction. */
export interface Comparison {
  /** @internal */
  readonly toCompare: (namespace: Uint8Array) => CompareInit;
}

const operators = {
  "==": CompareCompareResult.EQUAL,
  "!=": CompareCompareResult.NOT_EQUAL,
  "<": CompareCompareResult.LESS,
  ">": CompareCompareResult.GREATER,
} as const;

/**
 * Conditions of transactions. For a range, every key in it must satisfy the condition.
 *
 * Every field of a missing key counts as 0. Comparing the value of a missing key is never true.
 */
export const compare = {
  /** Bytes of the value. */
  value: (range: KeyRange, operator: CompareOperator, value: Bytes): Comparison =>
    comparison(range, operator, {
      target: CompareCompareTarget.VALUE,
      targetUnion: { case: "value", value: toBytes(value) },
    }),
  /** Number of changes since creation; 0 for a missing key. */
  version: (range: KeyRange, operator: CompareOperator, version: number): Comparison =>
    comparison(range, operator, {
      target: CompareCompareTarget.VERSION,
      targetUnion: { case: "version", value: version },
    }),
  /** Revision of the creation; 0 for a missing key. */
  createRevision: (range: KeyRange, operator: CompareOperator, revision: number): Comparison =>
    comparison(range, operator, {
      target: CompareCompareTarget.CREATE,
      targetUnion: { case: "createRevision", value: revision },
    }),
  /** Revision of the last change; 0 for a missing key. */
  modRevision: (range: KeyRange, operator: CompareOperator, revision: number): Comparison =>
    comparison(range, operator, {
      target: CompareCompareTarget.MOD,
      targetUnion: { case: "modRevision", value: revision },
    }),
  /** Lease of the key; 0n for none. */
  lease: (range: KeyRange, operator: CompareOperator, lease: LeaseReference): Comparison =>
    comparison(range, operator, {
      target: CompareCompareTarget.LEASE,
      targetUnion: { case: "lease", value: toLeaseId(lease) },
    }),
  /** The key exists. */
  exists: (key: Bytes): Comparison => compare.createRevision(key, ">", 0),
  /** The key does not exist. */
  missing: (key: Bytes): Comparison => compare.createRevision(key, "==", 0),
} as const;

function comparison(
  range: KeyRange,
  operator: CompareOperator,
  rest: Pick<CompareInit, "target" | "targetUnion">,
): Comparison {
  if (!Object.hasOwn(operators, operator))
    checkChoice("compare", "the operator", String(operator), Object.keys(operators));
  return {
    toCompare: (namespace) => ({
      ...toWireRange(range, namespace),
      result: operators[operator],
      ...rest,
    }),
  };
}

/** The results of a list of operations, in the same order. */
export type ResultsOf<Operations extends readonly Operation<unknown>[]> = {
  readonly [Index in keyof Operations]: Operations[Index] extends Operation<infer Result>
    ? Result
    : never;
};

/** Result of a transaction: the results of the branch that ran. */
export type TxnResult<
  Then extends readonly Operation<unknown>[],
  Else extends readonly Operation<unknown>[],
> =
  | {
      readonly succeeded: true;
      readonly header: Header;
      readonly revision: number;
      readonly results: ResultsOf<Then>;
    }
  | {
      readonly succeeded: false;
      readonly header: Header;
      readonly revision: number;
      readonly results: ResultsOf<Else>;
    };

/** Sends a transaction. @internal */
export type TxnSender = (
  request: TxnRequestInit,
  options: CallOptions & { readonly isReadOnly: boolean },
) => Promise<TxnResponse>;

interface TxnParts {
  readonly sender: TxnSender;
  readonly namespace: Uint8Array;
  readonly comparisons: readonly Comparison[];
  readonly whenTrue: readonly Operation<unknown>[];
  readonly whenFalse: readonly Operation<unknown>[];
}

/**
 * A transaction being built: if all conditions hold, run one list of steps, otherwise the other.
 * All steps run at one revision. Immutable: each method returns a new transaction. Nothing is sent
 * before {@link Txn.commit}.
 */
export class Txn<
  Then extends readonly Operation<unknown>[] = readonly [],
  Else extends readonly Operation<unknown>[] = readonly [],
> {
  readonly #parts: TxnParts;

  /** @internal */
  constructor(parts: TxnParts) {
    this.#parts = parts;
  }

  /** Adds conditions, or lists of them. All must hold; without any, the transaction succeeds. */
  if(...conditions: readonly (Comparison | readonly Comparison[])[]): Txn<Then, Else> {
    const comparisons = this.#parts.comparisons.concat(...conditions);
    if (comparisons.some((each) => typeof each?.toCompare !== "function")) {
      throw new InvalidArgumentError(
        'Cannot add a condition: expected one such as compare.exists("key")',
      );
    }
    return new Txn({ ...this.#parts, comparisons });
  }

  /**
   * Sets the steps to run if all conditions hold.
   *
   * @throws {@link InvalidArgumentError} if the transaction is awaited by mistake: `await` calls
   *   `then` with functions.
   */
  then<const Steps extends readonly Operation<unknown>[]>(...steps: Steps): Txn<Steps, Else> {
    if (steps.some((step) => typeof step === "function")) {
      throw new InvalidArgumentError("Cannot await a transaction: call commit()");
    }
    return new Txn<Steps, Else>({ ...this.#parts, whenTrue: checkSteps(steps) });
  }

  /** Sets the steps to run if a condition fails. */
  else<const Steps extends readonly Operation<unknown>[]>(...steps: Steps): Txn<Then, Steps> {
    return new Txn<Then, Steps>({ ...this.#parts, whenFalse: checkSteps(steps) });
  }

  /**
   * Turns this transaction into a step of another. Its conditions see the state before the outer
   * one.
   */
  nested(): Operation<TxnResult<Then, Else>> {
    return {
      toRequest: (namespace) => ({
        request: { case: "requestTxn", value: this.#request(namespace) },
      }),
      toResult: ({ response }, namespaceLength) => {
        if (response?.case !== "responseTxn") throw unexpected("txn", response?.case);
        return this.#result(response.value, namespaceLength);
      },
    };
  }

  /**
   * Runs the transaction. If it only reads, it is retried like a read; otherwise it is sent once.
   *
   * @throws {@link EtcdError}, with `isOutcomeUnknown` if it may have run.
   */
  async commit(options: CallOptions = {}): Promise<TxnResult<Then, Else>> {
    checkOptions("commit", options, callOptionNames);
    const { sender, namespace } = this.#parts;
    const request = this.#request(namespace);
    const response = await sender(request, { ...options, isReadOnly: isReadOnly(request) });
    return this.#result(response, namespace.length);
  }

  #request(namespace: Uint8Array): TxnRequestInit {
    return {
      compare: this.#parts.comparisons.map((each) => each.toCompare(namespace)),
      success: this.#parts.whenTrue.map((each) => each.toRequest(namespace)),
      failure: this.#parts.whenFalse.map((each) => each.toRequest(namespace)),
    };
  }

  #result(response: TxnResponse, namespaceLength: number): TxnResult<Then, Else> {
    const header = toHeader(response.header);
    const steps = response.succeeded ? this.#parts.whenTrue : this.#parts.whenFalse;
    const results = steps.map((step, index) => {
      const stepResponse = response.responses[index];
      if (stepResponse === undefined) throw unexpected("txn step", undefined);
      return step.toResult(stepResponse, namespaceLength);
    });
    return toTxnResult(response.succeeded, header, results);
  }
}

function checkSteps(steps: readonly Operation<unknown>[]): readonly Operation<unknown>[] {
  if (steps.every((step) => typeof step?.toRequest === "function")) return steps;
  throw new InvalidArgumentError(
    'Cannot add a step: expected one such as op.put("key", "value") in each argument',
  );
}

/** Gives the results the static types of their steps. No other place casts them. */
function toTxnResult<
  Then extends readonly Operation<unknown>[],
  Else extends readonly Operation<unknown>[],
>(succeeded: boolean, header: Header, results: readonly unknown[]): TxnResult<Then, Else> {
  return { succeeded, header, revision: header.revision, results } as TxnResult<Then, Else>;
}

/** Whether no branch, at any depth, writes. */
function isReadOnly(request: TxnRequestInit): boolean {
  return [...(request.success ?? []), ...(request.failure ?? [])].every((step) => {
    if (step.request?.case === "requestTxn") return isReadOnly(step.request.value);
    return step.request?.case === "requestRange";
  });
}
