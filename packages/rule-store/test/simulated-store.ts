import {
  CallError,
  type Channel,
  type ChannelFactory,
  type Client,
  connect,
  services,
} from "@quorate/client";
import {
  SeededRandom,
  SimClock,
  SimScheduler,
  SimTimers,
} from "../../../test/support/sim/index.ts";
import type { RuleEdit } from "@quorate/rule-store";
import type { RuleOptions } from "@quorate/rules";

import { MemoryStore } from "../../recipes/test/memory-store.ts";

/** A store in memory, on virtual time that passes only while something is awaited. */
export class SimulatedStore {
  readonly scheduler: SimScheduler = new SimScheduler();
  readonly store: MemoryStore = new MemoryStore(this.scheduler);
  readonly #random = new SeededRandom(1n);

  /** @param createChannel - The way to the store. @default nothing is ever lost */
  connect(
    createChannel: ChannelFactory = this.store.factory,
    endpoints: readonly string[] = ["a:1"],
  ): Client {
    const clock = new SimClock(this.scheduler);
    const timers = new SimTimers(this.scheduler);
    const random = this.#random.split(`client ${this.scheduler.executed}`);
    const runtime = { clock, timers, random, createChannel };
    return connect({ endpoints, runtime });
  }

  /** Lets time pass until a promise has settled. */
  async settle<Result>(promise: Promise<Result>): Promise<Result> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    promise.then(end, end);
    await this.scheduler.drainUntil(() => isOver);
    return await promise;
  }
}

/**
 * A way to the store on which connections break during transactions that write.
 *
 * @param draw - Says for each of them whether the request is lost, the response, or nothing.
 */
export function lossy(
  factory: ChannelFactory,
  draw: () => "request" | "response" | "none",
): ChannelFactory {
  const dropped = new CallError(14, "Connection dropped");
  return (...given): Channel => {
    const channel = factory(...given);
    return {
      ...channel,
      unary: (path, request, settings, onOutcome) => {
        const isWrite =
          path === services.kv.txn.path &&
          services.kv.txn.decodeRequest(request).compare.length > 0;
        const loss = isWrite ? draw() : "none";
        if (loss === "none") return channel.unary(path, request, settings, onOutcome);
        if (loss === "response") {
          return channel.unary(path, request, settings, () => onOutcome(dropped));
        }
        queueMicrotask(() => onOutcome(dropped));
        return { cancel: () => undefined };
      },
    };
  };
}

/** An edit that adds a mapping rule, or changes its filter if there is one of that name. */
export function setRule(
  name: string,
  filter: string = `name:${name}`,
  options?: RuleOptions,
): RuleEdit {
  return ({ mappingRules }) => {
    const known = mappingRules.find(({ snapshots }) => snapshots.at(-1)?.name === name);
    const rule = {
      ...{ name, filter, tags: [], aggregations: [], storagePolicies: [] },
      dropPolicy: "drop_must" as const,
      ...(options && { options }),
    };
    return known === undefined
      ? [{ kind: "mapping", op: "add", rule }]
      : [{ kind: "mapping", op: "change", id: known.uuid, rule }];
  };
}
