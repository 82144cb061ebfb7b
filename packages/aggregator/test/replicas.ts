/** Whole instances on a simulated clock, with a store and a network in memory. */
import assert from "node:assert/strict";
import { type ChannelFactory, connect } from "@quorate/client";
import { onAbort, type Timers } from "@quorate/platform";
import {
  SeededRandom,
  SimClock,
  SimFileSystem,
  SimTimers,
} from "../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../test/support/platform/index.ts";
import { Matcher, RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges, prometheusMetric } from "@quorate/rules";
import { decodeLabels, readInput } from "@quorate/samples";
import { SimulatedStore } from "../../rule-store/test/simulated-store.ts";
import type { Flush } from "../src/model/flush.ts";
import { decodeQueued, plainBody } from "../src/model/queued-request.ts";
import type { Receipt, Refusal, RoutedPart } from "../src/model/routed-part.ts";
import { commandLine } from "../src/options.ts";
import type { ResultReceiver } from "../src/replication/delivery.ts";
import { refusalOf } from "../src/replication/http-peers.ts";
import type { FollowerMessage, LeaderMessage, Peers } from "../src/replication/peers.ts";
import { Replica } from "../src/replication/replica.ts";
import { batchOf, type Given } from "./aggregate/harness.ts";

export type Instance = ReturnType<Replicas["launch"]>;

interface Launch {
  readonly url?: string;
  readonly receiverName?: string;
  readonly files?: SimFileSystem;
  readonly peers?: Partial<Peers>;
  readonly send?: ResultReceiver["send"];
  readonly takesCompanions?: boolean;
  readonly hasRoom?: ResultReceiver["hasRoom"];
  readonly flags?: readonly string[];
}

export class Replicas extends SimulatedStore {
  readonly client = this.connect();
  /** The values or counts that the receiver has of each series, by time. */
  readonly received = new Map<string, Map<number, number>>();
  /** The running instances by URL, each with a signal of its death. */
  readonly #running = new Map<string, { replica: Replica; death: AbortSignal }>();
  readonly #random = new SeededRandom(2n);

  /** The network, for a test that changes messages. */
  get peers(): Peers {
    return this.#peers(new AbortController().signal);
  }

  async setRules(text: string): Promise<void> {
    const store = new RuleStore(this.client);
    const change = { author: "test", cutoverNanos: 1n };
    await this.settle(store.createNamespace("default", change));
    const [document = {}] = parseRules(text);
    await this.settle(store.change("default", (present) => planChanges(present, document), change));
  }

  async wait(seconds: number): Promise<void> {
    await this.scheduler.advanceAndDrain(seconds * 1_000);
  }

  /** Starts an instance, and waits until it is ready or stranded. */
  async start(id: string, launch: Launch = {}): Promise<Instance> {
    const instance = this.launch(id, launch);
    await this.settle(instance.started);
    return instance;
  }

  launch(
    id: string,
    { url = `http://${id}:1`, files = new SimFileSystem(), ...rest }: Launch = {},
  ) {
    const life = new AbortController();
    const client = this.#connectUntil(life.signal);
    const { clock } = client.runtime;
    const logger = new RecordingLogger();
    const flags = [`--id=${id}`, "--remote-write-url=none", "--lateness=2s", "--originals=send"];
    const parsed = commandLine.parse([...flags, ...(rest.flags ?? [])], {});
    assert.ok(parsed.kind === "run");
    const { options } = parsed;
    const matcher = new Matcher(client, { onChange: () => replica.onRules() });
    const { send = async (flush) => this.#receive(flush), takesCompanions = false } = rest;
    const replica: Replica = new Replica(options, {
      ...{ client, matcher, logger, files },
      peers: { ...this.#peers(life.signal), ...rest.peers },
      receivers: [
        {
          name: rest.receiverName ?? "r",
          send,
          takesCompanions,
          ...(rest.hasRoom && { hasRoom: rest.hasRoom }),
        },
      ],
    });
    this.#running.set(url, { replica, death: life.signal });
    const input = () => ({ source: "s", receivedMillis: clock.wallMillis() });
    return {
      ...{ replica, client, logger, matcher, options, clock, files },
      started: replica.start(url),
      write: (samples: readonly Given[], tenant = "") =>
        replica.write({
          ...input(),
          tenant,
          format: "prometheus-1",
          bytes: batchOf(samples).bytes,
        }),
      writeLines: (text: string) =>
        replica.write({ ...input(), format: "statsd", bytes: Buffer.from(text) }),
      /** Ends the process at once. @returns Its disk. */
      kill: (): SimFileSystem => {
        life.abort(new Error("connection reset"));
        return files.clone(this.#random.split("disk"));
      },
    };
  }

  /** A client whose timers and calls end with the process. */
  #connectUntil(death: AbortSignal) {
    const own = new SimTimers(this.scheduler);
    onAbort(death, () => own.cancelAll());
    const never = { cancel: () => undefined };
    const timers: Timers = {
      setTimer: (millis, callback) => (death.aborted ? never : own.setTimer(millis, callback)),
      setImmediate: (callback) => (death.aborted ? never : own.setImmediate(callback)),
    };
    const createChannel: ChannelFactory = (...given) => {
      const channel = this.store.factory(...given);
      return { ...channel, unary: (...call) => (death.aborted ? never : channel.unary(...call)) };
    };
    const clock = new SimClock(this.scheduler);
    const random = this.#random.nextBigUint64();
    const runtime = { clock, timers, createChannel, random: new SeededRandom(random) };
    return connect({ endpoints: "a:1", runtime });
  }

  #peers(own: AbortSignal): Peers {
    const reach = (url: string, closed: AbortSignal) => {
      const { replica, death } = this.#running.get(url) ?? assert.fail("connection refused");
      const signal = AbortSignal.any([own, death, closed]);
      signal.throwIfAborted();
      return { replica, signal };
    };
    const pipe = <Out, In>(
      signal: AbortSignal,
      serve: (requests: AsyncIterable<Out>) => AsyncIterable<In>,
    ) => {
      const there = this.#wire<Out>(signal);
      const back = this.#wire<In>(signal);
      (async () => {
        for await (const message of serve(there.messages)) back.write(message);
      })().then(back.end, back.end);
      return { write: there.write, messages: back.messages };
    };
    return {
      connect: async ({ url }, closed) => {
        const { replica, signal } = reach(url, closed);
        return pipe<RoutedPart, Receipt | Refusal>(signal, async function* (parts) {
          for await (const part of parts) yield await replica.writePart(part).catch(refusalOf);
        });
      },
      follow: async ({ url }, closed) => {
        const { replica, signal } = reach(url, closed);
        return pipe<FollowerMessage, readonly LeaderMessage[]>(signal, (all) =>
          replica.serveLog(all),
        );
      },
      fetch: ({ url }, query, closed) => reach(url, closed).replica.serve(query),
    };
  }

  /** One direction of a connection. A message takes a millisecond. */
  #wire<Message>(signal: AbortSignal) {
    const arrived: (Message | undefined)[] = [];
    let woken = Promise.withResolvers<void>();
    onAbort(signal, () => woken.resolve());
    const write = (message: Message | undefined): void =>
      void this.scheduler.schedule(1, () => (arrived.push(message), woken.resolve()));
    async function* read(): AsyncGenerator<Message> {
      for (;;) {
        signal.throwIfAborted();
        if (arrived.length === 0) await (woken = Promise.withResolvers<void>()).promise;
        else if (arrived[0] === undefined) return;
        else yield arrived.shift() as Message;
      }
    }
    return { write, end: () => write(undefined), messages: read() };
  }

  #receive({ requests }: Flush): void {
    let samples = new Map<number, number>();
    for (const bytes of requests.map((each) => plainBody(decodeQueued(each)))) {
      readInput(
        { format: "prometheus-1", source: "", receivedMillis: 0, bytes },
        {
          series: (key) => {
            const { id } = prometheusMetric(decodeLabels(key));
            this.received.set(id, (samples = this.received.get(id) ?? new Map()));
          },
          sample: (at, value) => samples.set(at, value),
          histogram: (at, { count }) => samples.set(at, count),
        },
      );
    }
  }
}
