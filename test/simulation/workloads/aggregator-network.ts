/** The connections from routers and replicas to replicas. */
import { onAbort } from "@quorate/platform";
import type { SeededRandom } from "../../support/sim/index.ts";

import { refusalOf } from "../../../packages/aggregator/src/replication/http-peers.ts";
import type { Connection, Peers } from "../../../packages/aggregator/src/replication/peers.ts";
import type { Replica } from "../../../packages/aggregator/src/replication/replica.ts";
import { decodeState, encodeState } from "../../../packages/aggregator/src/storage/state-format.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import type { World } from "../world/world.ts";
import { isRefusal, type Life } from "./aggregator-supervisor.ts";
import { pause } from "./pacing.ts";

/** The direction in which a partition stops packets: to the replica, from it, or both. */
export type Cut = "parts" | "receipts" | "both";

/** A replica, as others reach it. */
export interface Host {
  readonly url: string;
  readonly life: Life<Replica> | undefined;
}

/** The process that makes connections. */
export interface Caller {
  readonly machine: ClientMachine;
  readonly hosts: readonly Host[];
  /** The partitions between it and replicas. */
  readonly cuts: ReadonlySet<{ readonly replica: Host; readonly cut: Cut }>;
  /** Whoever hears when the process ends. */
  callers(): Set<() => void> | undefined;
  /** Gets the shard sets that it asks for their admitted series. */
  readonly asked?: Set<number>;
}

/**
 * The latest changes of the rules and of the shards that a process has named in a message, or was
 * told of in one.
 */
export const namedRevisions = new WeakMap<ClientMachine, readonly number[]>();

/** The time between two retransmissions. */
const retryMillis = 200;

export function peersOf(caller: Caller, world: World, random: SeededRandom): Peers {
  const open = <Out, In>(url: string, signal: AbortSignal, serve: Serve<Out, In>) =>
    connect(caller, { url, signal, serve }, world, random);
  return {
    connect: ({ url }, signal) =>
      open(url, signal, async (replica, parts, write) => {
        let responded = Promise.resolve();
        for await (const part of parts) {
          const outcome = replica.writePart(part).catch((error: unknown) => {
            if (!isRefusal(error)) world.fail(error);
            return refusalOf(error);
          });
          responded = responded.then(async () => write(await outcome));
        }
      }),
    follow: ({ url }, signal) =>
      open(url, signal, async (replica, incoming, write) => {
        for await (const messages of replica.serveLog(incoming)) write(messages);
      }),
    async *fetch({ url, shardSet }, query, signal) {
      if (query.kind === "places") caller.asked?.add(shardSet);
      const { messages } = await open<never, Uint8Array>(url, signal, async (replica, _, write) => {
        for await (const part of replica.serve(query)) write(encodeState(part));
      });
      for await (const encoded of messages) yield decodeState(encoded);
    },
  };
}

type Serve<Out, In> = (
  replica: Replica,
  incoming: AsyncIterable<Out>,
  write: (message: In) => void,
) => Promise<void>;

/**
 * Opens a connection that keeps the order in each direction, and that stalls in a partition, as TCP
 * does.
 */
async function connect<Out, In>(
  { machine, hosts, cuts, callers }: Caller,
  { url, signal, serve }: { url: string; signal: AbortSignal; serve: Serve<Out, In> },
  { outsideTimers }: World,
  random: SeededRandom,
): Promise<Connection<Out, In>> {
  const host = hosts.find((each) => each.url === url);
  const isCut = (direction: Cut): boolean =>
    [...cuts].some((each) => each.replica === host && [direction, "both"].includes(each.cut));
  for (
    let millis = 20;
    millis === 20 || isCut("parts") || isCut("receipts");
    millis = retryMillis
  ) {
    await pause(machine.timers, 1 + random.nextInt(millis), signal);
    signal.throwIfAborted();
  }
  const life = host?.life;
  if (life === undefined)
    throw Object.assign(new Error("the connection is refused"), { code: "ECONNREFUSED" });
  let isOpen = true;
  const laneOf = (direction: Cut, to: ClientMachine): ((deliver: () => void) => void) => {
    let isIntact = Promise.resolve(true);
    return (deliver) => {
      const arrival = pause(outsideTimers, random.nextInt(10));
      isIntact = isIntact.then(async (wasIntact) => {
        await arrival;
        while (isCut(direction) && isOpen) await pause(outsideTimers, retryMillis);
        if (!wasIntact || isCut(direction)) return false;
        to.timers.run(deliver);
        return true;
      });
    };
  };
  const there = laneOf("parts", life.machine);
  const back = laneOf("receipts", machine);
  const outbound = new Inbox<Out>();
  const inbound = new Inbox<In>();
  const lose = (): void => back(() => inbound.end(new Error("the connection is lost")));
  const close = (): void => {
    isOpen = false;
    life.callers.delete(lose);
    callers()?.delete(close);
    there(() => outbound.end());
  };
  life.callers.add(lose);
  callers()?.add(close);
  onAbort(signal, () => {
    close();
    inbound.end(new Error("the connection is closed"));
  });
  there(() => {
    const write = (message: In): void => {
      overhear(life.machine, message);
      back(() => inbound.push(overhear(machine, message)));
    };
    serve(life.program, outbound, write).then(() => back(() => inbound.end()), lose);
  });
  const write = (message: Out): void => {
    overhear(machine, message);
    there(() => outbound.push(overhear(life.machine, message)));
  };
  return { write, messages: inbound };
}

function overhear<Message>(machine: ClientMachine, message: Message): Message {
  const { revisions } = message as { revisions?: readonly number[] };
  const known = namedRevisions.get(machine);
  const latest = revisions?.map((revision, kind) => Math.max(revision, known?.[kind] ?? 0));
  if (latest !== undefined) namedRevisions.set(machine, latest);
  return message;
}

class Inbox<Message> implements AsyncIterable<Message> {
  readonly #arrived: Message[] = [];
  #end: { readonly error: Error | undefined } | undefined;
  #wake = (): void => undefined;

  push(message: Message): void {
    if (this.#end === undefined) this.#arrived.push(message);
    this.#wake();
  }

  end(error?: Error): void {
    this.#end ??= { error };
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Message> {
    for (;;) {
      yield* this.#arrived.splice(0);
      if (this.#arrived.length > 0) continue;
      if (this.#end?.error !== undefined) throw this.#end.error;
      if (this.#end !== undefined) return;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}
