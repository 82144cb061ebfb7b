/** Clients that read and write keys, each with a real client of its own; judged by P1 to P9. */
import type { SeededRandom } from "../../support/sim/index.ts";
import { checkKvHistory } from "../checkers/kv-history.ts";
import { KvRecorder } from "../history/kv-recorder.ts";
import type { KvAnswer, KvOperation } from "../history/kv-records.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { drawKvHabits, KvBehaviour } from "./kv-behaviour.ts";
import { pause } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

/** Begins all keys of the workload; nobody else writes there. */
const prefix = "kv/";
/** Most operations of a client: what histories may cost to judge. */
const operationsMax = 300;

/** How clients behave, drawn once for a run (D7). */
interface Load {
  /** Longest wait between two operations of a client. */
  readonly thinkMillisMax: number;
  /** Deadline of a call, the shortest and the longest. */
  readonly deadlineMillis: readonly [number, number];
  /** Share of calls that their caller cancels at some moment (C30). */
  readonly cancelShare: number;
  /** Share of calls in whose midst the client's process ends; another one takes its place. */
  readonly deathShare: number;
}

export const kvWorkload: Workload = async (surroundings) => {
  const { world, nowMillis } = surroundings;
  const recorder = new KvRecorder(nowMillis);
  await runKvClients(surroundings, prefix, recorder);
  return (truth) => {
    checkKvHistory(recorder.records, truth, world.coverage, prefix);
  };
};

/** Clients `c0` and so on that read and write keys with a prefix until the run ends. */
export async function runKvClients(
  surroundings: Surroundings,
  begin: string,
  recorder: KvRecorder,
): Promise<void> {
  const { random, count } = surroundings;
  const deadlines = [
    [50, 500],
    [200, 3_000],
    [2_000, 8_000],
  ] as const;
  const load: Load = {
    thinkMillisMax: random.pick([20, 100, 100, 500]),
    deadlineMillis: random.pick(deadlines),
    cancelShare: random.pick([0, 0.02, 0.1]),
    deathShare: random.pick([0, 0, 0.005]),
  };
  const habits = drawKvHabits(begin, random);
  const clients = count(2, 5).map((place) => {
    const name = `c${place}`;
    const own = random.split(name);
    return runClient(surroundings, load, recorder, {
      ...{ name, random: own, behaviour: new KvBehaviour(habits, name, own) },
    });
  });
  await Promise.all(clients);
}

interface KvClient {
  readonly name: string;
  readonly random: SeededRandom;
  readonly behaviour: KvBehaviour;
}

async function runClient(
  { connect, signal, world }: Surroundings,
  load: Load,
  recorder: KvRecorder,
  { name, random, behaviour }: KvClient,
): Promise<void> {
  let machine = connect(name);
  /** The client may end in the midst of a call, or its caller may cancel it. */
  const perform = async (
    { client, timers }: ClientMachine,
    operation: KvOperation,
    isLast: boolean,
  ): Promise<KvAnswer | undefined> => {
    const deadlineMillis = random.between(...load.deadlineMillis);
    const abort = new AbortController();
    const call = recorder.perform(client, name, operation, {
      ...{ deadlineMillis, signal: abort.signal },
    });
    if (!isLast && !random.chance(load.cancelShare)) return await call;
    const end = (): void => (isLast ? client.close() : abort.abort());
    // At any moment: in the very turn of the call, while the request is on its way, or late.
    const delayMillis = random.pick([0, 0, 1, 5, 20, 100, deadlineMillis]) * random.nextFloat();
    if (delayMillis === 0) end();
    const timer = timers.setTimer(delayMillis, end);
    const answer = await call;
    timer.cancel();
    const { coverage } = world;
    coverage.sometimes("kv: a call was cancelled before its answer", answer === undefined);
    coverage.sometimes("kv: a client ended in the midst of a call", isLast);
    return answer;
  };
  for (let count = 1; count <= operationsMax && !signal.aborted; count += 1) {
    await pause(machine.timers, random.nextInt(load.thinkMillisMax + 1), signal);
    const operation = behaviour.next();
    const isLast = random.chance(load.deathShare);
    behaviour.seen(await perform(machine, operation, isLast));
    if (!isLast) continue;
    machine.client.close();
    machine = connect(`${name} after ${count}`);
  }
}
