import {
  checkLinearizability,
  formatCounterexample,
  type Operation,
} from "../../support/linearizability/index.ts";
import { SimFileSystem } from "../../support/sim/index.ts";
import { openNodeDirectory } from "@quorate/registry";
import { type ConsulInput, consulModel } from "../checkers/consul-model.ts";
import { plainPlan } from "../plan/plan.ts";
import { type ConsulAgent, pairOf, type Reply, startConsulAgent } from "./consul-agent.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

/** The usual election timeout in fewer ticks: minutes of idle members are most of the cost. */
const timing = { ...plainPlan.timing, tickMillis: 200, electionTicks: 5 };
const plan = { workloads: [], probeMillis: 0, timing };
/** What `consul lock` gives its job to stop. */
const graceMillis = 5_000;

/** Keys, sessions and locks, as clients of Consul's API see them. */
export const consulSchedules: readonly Schedule[] = [
  {
    name: "each member has an agent, and one member after the other is cut off or killed",
    rows: ["K5"],
    plan,
    script: async (stage) => {
      const { present } = stage.world;
      const agents = await Promise.all(
        present.map((member) => startConsulAgent(stage, { name: member.name }, [member])),
      );
      const clients = new Clients(stage);
      for (const agent of [...agents, ...agents, ...agents, ...agents])
        clients.sessions.push(await createSession(agent, { LockDelay: "0s", Checks: [] }));
      const running = agents.flatMap((agent) => roles.map((verbs) => clients.run(agent, verbs)));
      for (const how of ["leader", "follower", "kill"]) {
        await stage.wait(stage.random.between(1_000, 2_000));
        const { leader, away } = await stage.cast();
        if (how === "kill") stage.kill(leader);
        else stage.isolate(how === "leader" ? leader : away);
        await stage.wait(stage.random.between(3_000, 7_000));
        if (how === "follower") {
          const stale = await agents[present.indexOf(away)]?.call("GET", "kv/lock?stale");
          stage.expect((stale?.status ?? 500) < 500, "K5: a stale read needs a quorum");
        }
        stage.healLinks();
        stage.up(leader);
      }
      await stage.wait(2_000);
      clients.isOver = true;
      await Promise.all(running);
      clients.judge();
    },
  },
  {
    name: "the agent of a lock's holder is cut off, and the session ends in each of its ways",
    rows: ["K6"],
    plan,
    script: async (stage) => {
      const { present } = stage.world;
      const other = await startConsulAgent(stage, { name: "other" }, present);
      const rival = await createSession(other, { Checks: [] });
      await other.call("PUT", "agent/check/register", { Name: "c", TTL: "1h", Status: "passing" });
      const ways = {
        destroy: { Checks: [] },
        check: { Node: "other", Checks: ["c"] },
        ttl: { TTL: "10s", Checks: [] },
        node: {},
      };
      for (const [way, body] of Object.entries(ways)) {
        const agent = await startConsulAgent(stage, { name: way, ttlSeconds: 3 }, present);
        const session = await createSession(agent, body);
        const holder = await hold(stage, agent, way, session);
        await stage.wait(way === "ttl" ? 19_500 : stage.random.between(0, 4_000));
        stage.expect(holder.lostMillis === Infinity, "K7: the holder gives up without a cause");
        const reconnect = agent.cutOff();
        if (way === "destroy") await other.call("PUT", `session/destroy/${session}`);
        if (way === "check") await other.call("PUT", "agent/check/fail/c");
        const end = stage.nowMillis + 25_000;
        while ((await other.call("PUT", `kv/${way}?acquire=${rival}`)).text !== "true") {
          stage.expect(stage.nowMillis < end, `K6: the lock stays taken after its end by ${way}`);
          await stage.wait(250);
        }
        stage.expect(
          holder.lostMillis + graceMillis <= stage.nowMillis,
          `K6: after an end by ${way}, another has the lock before its holder has had time to stop`,
        );
        reconnect();
      }
    },
  },
  {
    name: "an agent that is cut off fails with the status that clients retry, except to a holder",
    rows: ["K6"],
    plan,
    script: async (stage) => {
      const agent = await startConsulAgent(stage, { name: "host" }, stage.world.present);
      const session = await createSession(agent, { Checks: [] });
      const { index } = await agent.call("GET", "catalog/nodes");
      agent.cutOff();
      const requests: readonly (readonly [number, string, string, object?])[] = [
        [500, "GET", "kv/pg/?recurse"],
        [500, "GET", "kv/pg/?recurse&consistent"],
        [500, "GET", `kv/pg/leader?index=${index}`],
        [500, "PUT", `kv/pg/leader?acquire=${session}`],
        [500, "PUT", "kv/pg/config", { ttl: 30 }],
        [500, "DELETE", "kv/pg/leader"],
        [500, "PUT", "session/create"],
        [500, "PUT", `session/renew/${session}`],
        [500, "GET", "session/list"],
        [500, "GET", `catalog/nodes?consistent&index=${index}`],
        [500, "PUT", "catalog/register", { Node: "far", Address: "10.0.0.9" }],
        [503, "GET", "kv/lock?consistent"],
        [503, "GET", `kv/semaphore/?recurse&consistent&index=${index}`],
        [503, "PUT", "agent/service/register", { Name: "web" }],
      ];
      await Promise.all(
        requests.map(async ([status, method, path, body]) => {
          const reply = await agent.call(method, path, body);
          stage.expect(isRefusal(reply, status), `K6: ${path} gets ${reply.status} ${reply.text}`);
        }),
      );
    },
  },
  {
    name: "a leader that is cut off confirms no put, not even that of the value which it has",
    rows: ["K5"],
    plan,
    script: async (stage) => {
      const { leader, away } = await stage.cast();
      const near = await startConsulAgent(stage, { name: "near" }, [leader]);
      const far = await startConsulAgent(stage, { name: "far" }, [away]);
      const first = await near.call("PUT", "kv/same", "old");
      stage.expect(first.text === "true", `K5: a put gets ${first.status} ${first.text}`);
      stage.isolate(leader);

      const puts = ["same", "fresh"].map((key) => near.call("PUT", `kv/${key}`, "old"));

      for (const reply of await Promise.all(puts)) {
        const isHonest = isRefusal(reply, 500) && reply.text.includes("may still take effect");
        stage.expect(isHonest, `K5: a put without a quorum gets ${reply.status} ${reply.text}`);
      }
      await stage.newLeader(stage.followersOf(leader));
      const { text } = await far.call("PUT", "kv/same", "new");
      stage.healLinks();
      await stage.settled();
      const stored = pairOf(await near.call("GET", "kv/same"))?.value;
      stage.expect(text === "true" && stored === "new", `K5: after ${text}, it holds ${stored}`);
    },
  },
  {
    name: "a session names a check that its agent has accepted, while the store's disks are slow",
    rows: ["H6"],
    plan,
    script: async (stage) => {
      const { present } = stage.world;
      const directory = await openNodeDirectory("/agent", {
        files: new SimFileSystem(),
        random: stage.anyone.runtime.random,
        findPlace: () => Promise.resolve("host"),
      });
      const agent = await startConsulAgent(stage, { name: "host", directory }, present);
      const ends = present.map((member) => stage.holdSyncs(member, 1_500));
      await agent.call("PUT", "agent/check/register", { Name: "c", TTL: "1h", Status: "passing" });
      const { status, text } = await agent.call("PUT", "session/create", { Checks: ["c"] });
      stage.expect(status === 200, `H6: the session is refused with ${status} ${text}`);
      for (const end of ends) end();
    },
  },
  {
    name: "a new leader does not begin the lock delay anew",
    rows: ["K7"],
    plan,
    script: async (stage) => {
      const agent = await startConsulAgent(stage, { name: "host" }, stage.world.present);
      const first = await createSession(agent, {});
      const next = await createSession(agent, {});
      await hold(stage, agent, "lock", first);
      await agent.call("PUT", `session/destroy/${first}`);
      await stage.wait(10_000);
      const { leader } = await stage.cast();
      stage.kill(leader);
      await stage.newLeader(stage.followersOf(leader));
      await stage.wait(9_000);
      await hold(stage, agent, "lock", next);
    },
  },
  {
    name: "members 300 ms apart lose their leader twice while a lock is held",
    rows: ["K7"],
    plan: { ...plan, roundTripMillis: 300 },
    script: async (stage) => {
      await stage.leader();
      const agent = await startConsulAgent(stage, { name: "host" }, stage.world.present);
      const holder = await hold(stage, agent, "lock", await createSession(agent, {}));
      for (const how of ["kill", "isolate"] as const) {
        await stage.wait(stage.random.between(2_000, 4_000));
        const { leader } = await stage.cast();
        const begin = stage.nowMillis;
        stage[how](leader);
        await stage.newLeader(stage.followersOf(leader));
        // Votes can be split again and again.
        if (stage.nowMillis - begin > 5_000) return;
        await stage.wait(12_000);
        stage.expect(holder.lostMillis === Infinity, "K7: an election costs the holder its lock");
        stage.healLinks();
        stage.up(leader);
      }
    },
  },
];

async function createSession({ call }: ConsulAgent, body: object): Promise<string> {
  return JSON.parse((await call("PUT", "session/create", body)).text).ID;
}

function isRefusal({ status, text }: Reply, expected: number): boolean {
  return status === expected && text.startsWith("No cluster leader");
}

/** Takes a lock, and watches it as Go's client does with any number of `MonitorRetries`. */
async function hold(
  stage: Stage,
  { call }: ConsulAgent,
  key: string,
  session: string,
): Promise<{ readonly lostMillis: number }> {
  const { text } = await call("PUT", `kv/${key}?acquire=${session}`);
  stage.expect(text === "true", `K5: a free lock is refused: ${text}`);
  const holder = { lostMillis: Infinity };
  const watch = async (index: number): Promise<void> => {
    const reply = await call("GET", `kv/${key}?consistent&index=${index}`);
    if (pairOf(reply)?.session === session) void watch(reply.index);
    else if (reply.status === 500) void watch(0);
    else holder.lostMillis = stage.nowMillis;
  };
  void watch(0);
  return holder;
}

type Verb = ConsulInput["verb"];

/** Each agent has a client for each, so that a request that hangs does not keep the others back. */
const roles: readonly (readonly (readonly [Verb, key: string])[])[] = [
  [
    ["get", "lock"],
    ["get", "register"],
  ],
  [["check-session", "lock"]],
  [
    ["cas", "register"],
    ["set", "register"],
  ],
  [
    ["set", "lock"],
    ["acquire", "lock"],
    ["acquire", "lock"],
    ["release", "lock"],
    ["destroy", "lock"],
  ],
];

/** Clients that share two keys, and their history. */
class Clients {
  /** The first two are in use, and the others take their turn. */
  readonly sessions: string[] = [];
  isOver = false;
  readonly #stage: Stage;
  readonly #history: Operation<ConsulInput, string>[] = [];
  /** The last read of each key. */
  readonly #seen = new Map<string, { readonly index: number; readonly value: string }>();
  #ticks = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async run(agent: ConsulAgent, role: (typeof roles)[number]): Promise<void> {
    const { random } = this.#stage;
    const client = `client ${(this.#ticks += 1)}`;
    while (!this.isOver) {
      await this.#stage.wait(random.between(50, 600));
      const [verb, key] = random.pick(role);
      const { index = 0, value: expected = "" } = this.#seen.get(key) ?? {};
      const session = this.sessions[random.nextInt(2)] ?? "";
      if (verb === "destroy" && (this.sessions.length <= 2 || random.chance(0.7))) continue;
      // The lock gets few values, so that some writes change nothing.
      const value = key === "lock" ? random.pick(["on", "off"]) : `v${this.#ticks}`;
      const input = { verb, key, value, session, expected };
      const callTime = (this.#ticks += 1);
      const reply = await send(agent, input, index, random.chance(0.5));
      const output = outputOf(verb, reply);
      const operation = { client: `${client}/${callTime}`, input, callTime };
      if (output !== undefined)
        this.#history.push({ ...operation, output, returnTime: (this.#ticks += 1) });
      else if (reply.text.includes("may still take effect"))
        this.#history.push({ ...operation, output, returnTime: undefined });
      else this.#stage.expect(isRefusal(reply, 500), `K5: ${verb} fails with ${reply.text}`);
      const pair = verb === "get" ? pairOf(reply) : undefined;
      if (pair !== undefined) this.#seen.set(key, { index: reply.index, value: pair.value });
      if (
        output === "invalid session" &&
        this.sessions.length > 2 &&
        this.sessions.includes(session)
      )
        this.sessions.splice(this.sessions.indexOf(session), 1);
    }
  }

  judge(): void {
    const judgement = checkLinearizability(consulModel, this.#history);
    const why =
      judgement.verdict === "illegal"
        ? formatCounterexample(consulModel, judgement.counterexample).slice(-1_500)
        : "the search for an order does not end";
    this.#stage.expect(judgement.verdict === "ok", `K5: ${why}`);
    this.#stage.expect(this.#history.length > 100, "K5: hardly a request has succeeded");
  }
}

/** @param waits - Whether a read waits briefly for a change after `index`. */
function send(
  { call }: ConsulAgent,
  { verb, key, value, session }: ConsulInput,
  index: number,
  waits: boolean,
): Promise<Reply> {
  if (verb === "get") return call("GET", `kv/${key}?index=${waits ? index : 0}&wait=300ms`);
  if (verb === "destroy") return call("PUT", `session/destroy/${session}`);
  if (verb === "check-session")
    return call("PUT", "txn", [{ KV: { Verb: verb, Key: key, Session: session } }]);
  const query = verb === "set" ? "" : `?${verb}=${verb === "cas" ? index : session}`;
  return call("PUT", `kv/${key}${query}`, value);
}

/** Returns a reply as the model's output; undefined for a failure. */
function outputOf(verb: Verb, reply: Reply): string | undefined {
  const { status, text } = reply;
  if (text.startsWith("invalid session")) return "invalid session";
  if (status >= 500) return undefined;
  if (verb === "get") return `${pairOf(reply)?.value ?? ""} ${pairOf(reply)?.session ?? ""}`;
  return verb === "check-session" ? String(status === 200) : text;
}
