import { agentCheckId, Catalog, CatalogWriter } from "@quorate/registry";
import { defaultKvRoot } from "../../../packages/consul-api/src/kv/kv-rows.ts";
import { serviceOf } from "../../../packages/registry/test/definitions.ts";
import { CheckFailure } from "../checkers/check-failure.ts";
import { plainPlan } from "../plan/plan.ts";
import { type ConsulAgent, startConsulAgent } from "./consul-agent.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

const timing = { ...plainPlan.timing, tickMillis: 200, electionTicks: 5 };
const ttlMillis = 4_000;
const removalMillis = 12_000;
const slackMillis = 5_000;

/** Each returns what ends it. A killed agent stays dead. */
const troubles = {
  killed: ({ machine }: ConsulAgent) => (machine.kill(), () => undefined),
  frozen: ({ machine }: ConsulAgent) => (machine.timers.pause(), () => machine.timers.goOn()),
  "cut off": (agent: ConsulAgent) => agent.cutOff(),
};

/** What has no agent is looked after, whatever happens to the deputies. */
export const deputySchedules: readonly Schedule[] = [
  {
    name: "the first deputy ends again and again before it has done any work",
    rows: ["H8"],
    plan: { workloads: [], probeMillis: 0, timing },
    script: async (stage) => {
      const start = (name: string): Promise<ConsulAgent> =>
        startConsulAgent(stage, { name, ttlSeconds: ttlMillis / 1e3 }, stage.world.present);
      const [first, , dying] = await Promise.all([start("0"), start("1"), start("dying")]);
      await lock(stage, dying, "dying", {});
      for (const { machine } of [first, dying]) machine.kill();
      for (let millis = 0; millis < ttlMillis + slackMillis; millis += 1_000) {
        const { machine } = await start("0");
        await stage.wait(50);
        machine.kill();
        await stage.wait(950);
      }
      const held = await stage.insist("a read", () => stage.anyone.get(`${defaultKvRoot}kv/dying`));
      stage.expect(held === undefined, "H8: the lock of a dead host is not freed");
    },
  },
  ...Object.entries(troubles).flatMap(([how, trouble]) =>
    [1, 2].map((count) => ({
      name: `${count === 1 ? "the first deputy is" : "both deputies are"} ${how}`,
      rows: ["H8"],
      plan: { workloads: [], probeMillis: 0, timing },
      script: (stage: Stage) => loseDeputies(stage, count, trouble),
    })),
  ),
];

async function loseDeputies(
  stage: Stage,
  count: number,
  trouble: (agent: ConsulAgent) => () => void,
): Promise<void> {
  const start = (name: string): Promise<ConsulAgent> => {
    const options = { name, ttlSeconds: ttlMillis / 1e3, removeDeadAfterMillis: removalMillis };
    return startConsulAgent(stage, options, stage.world.present);
  };
  const catalog = new Catalog(stage.client().client);
  const { keys } = catalog;
  await catalog.start();
  const until = (what: string, holds: () => boolean, millis = ttlMillis + slackMillis) =>
    stage.until(what, holds, millis, "H8");
  const isAlive = (node: string) => catalog.revisionOf(keys.alive(node)) > 0;
  const isRecorded = (node: string) => catalog.revisionOf(keys.state(node, agentCheckId)) > 0;
  const hasCopy = (id: string) => !!catalog.registryRow(`${catalog.registryRoot}web/far:${id}`);
  const isLocked = async (key: string) =>
    (await stage.insist("a read", () => stage.anyone.get(`${defaultKvRoot}kv/${key}`))) !==
    undefined;
  const deadSince = new Map<string, number>();
  const forbid = (isWrong: boolean, what: string): void => {
    if (isWrong) stage.world.fail(new CheckFailure("H8", what));
  };
  catalog.listen({
    onRows: ({ changes }) => {
      for (const { row, previous } of changes) {
        const { kind, node = "" } = row ?? previous ?? {};
        if (kind === "alive") deadSince.set(node, row === undefined ? stage.nowMillis : Infinity);
        // Clocks drift.
        const isEarly =
          stage.nowMillis - (deadSince.get(node) ?? -Infinity) < removalMillis - 1_000;
        forbid(kind === "instance" && row === undefined && isEarly, `${node} is reaped too early`);
        forbid(isAlive(node) && isRecorded(node), `${node} lives, but is recorded as dead`);
      }
    },
  });

  const names = ["0", "1"].slice(0, count);
  const lost = await Promise.all(names.map(start));
  const [, dying, returning, flapping] = await Promise.all([
    start("2"),
    start("dying"),
    start("returning"),
    start("flapping"),
  ]);
  // As `quoratectl` does it, which ends no session.
  const writer = new CatalogWriter(catalog);
  const external = { address: "10.0.0.9", taggedAddresses: {}, meta: {}, isExternal: true };
  for (const node of ["far", "leaving"]) await writer.registerNode(node, external);
  await writer.register("far", serviceOf("old"));
  for (const agent of [dying, returning, flapping])
    await agent.call("PUT", "agent/service/register", { Name: "web" });
  await lock(stage, dying, "dying", {});
  await lock(stage, dying, "leaving", { Node: "leaving", Checks: [] });

  // The deputies will remember two nodes as dead, and an instance as lacking its copy.
  const reconnects = [returning.cutOff(), flapping.cutOff()];
  await until("the first deaths", () => ["returning", "flapping"].every(isRecorded));
  await until("the first copy", () => hasCopy("old"));
  await writer.register("far", serviceOf("brief"));
  await stage.wait(stage.random.between(10, 45));
  const ends = lost.map(trouble);

  dying.machine.kill();
  for (const reconnect of reconnects) reconnect();
  for (const id of ["old", "brief"]) await writer.deregister("far", id);
  await writer.register("far", serviceOf("new"));
  await writer.deregisterNode("leaving");
  await until("the copies", () => hasCopy("new") && !hasCopy("old") && !hasCopy("brief"));
  catalog.listen({
    onCopy: (key, { node }) => forbid(node === "far", `${key} is changed, though it was right`),
  });
  await until("the record of each death", () => [...names, "dying"].every(isRecorded), slackMillis);
  await stage.wait(3_000);
  for (const key of ["dying", "leaving"])
    stage.expect(!(await isLocked(key)), `H8: the lock of ${key} is not freed`);
  await until("the return of two nodes", () => ["returning", "flapping"].every(isAlive));
  await lock(stage, returning, "returning", {});
  flapping.machine.kill();
  await until("the reaping", () => catalog.node("dying") === undefined, removalMillis);

  for (const end of ends) end();
  await until("the last reaping", () => catalog.node("flapping") === undefined, 2 * removalMillis);
  stage.expect(await isLocked("returning"), "H8: the lock of a living node is freed");
}

/** Takes a lock whose key is deleted with its session. */
async function lock(stage: Stage, { call }: ConsulAgent, key: string, body: object): Promise<void> {
  const session = await call("PUT", "session/create", { Behavior: "delete", ...body });
  const { text } = await call("PUT", `kv/${key}?acquire=${JSON.parse(session.text).ID}`);
  stage.expect(text === "true", `K5: a free lock is refused: ${text}`);
}
