/**
 * The chart's life on a real kubelet, from 0.6.0 on, once by Helm and once only rendered. See
 * test/README.md.
 */
import assert from "node:assert/strict";
import { lookup } from "node:dns/promises";
import { before, describe, type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { Receiver, rules, scrapeAt } from "../../integration/compatibility/scrapes.ts";
import { chartDirectory } from "../../support/manifests.ts";
import { stepsOf } from "../../support/steps.ts";
import { embed } from "./dependency.ts";
import { eventually, nodeAddress, run, startNode } from "./node.ts";
import { Operator, type Way } from "./operator.ts";
import * as clients from "./witnesses.ts";

const { EARLIER_CHART = "", EARLIER_IMAGE = "", QUORATE_IMAGE = "" } = process.env;
/** How long a witness may go without service while a majority of members has its data. */
const pauseMaxMillis = 30_000;
/**
 * The time for all witnesses to be served after a step. Windows wait up to 70 s for a sender that
 * was refused.
 */
const comebackSeconds = 90;
/** The aggregator's default, by which results trail their samples. */
const latenessMillis = 15_000;
/**
 * The pause in this step is the start of the node's only agent, which other releases' starts would
 * slow down.
 */
const eviction = "all pods are evicted";
/** Requests with which all releases fit on two cores. */
const resources = { requests: { cpu: "20m", memory: "64Mi" } };

function valuesOf(receiver: string, members = 3, others = 2): object {
  return {
    receiver,
    clients: { shop: { write: ["shop/"] } },
    member: { replicas: members, resources, settings: { "backup-interval": "20s" } },
    agent: { resources },
    aggregator: { replicas: others, resources },
    router: { replicas: others, resources },
  };
}

async function startWitnesses(operator: Operator, receiver: Receiver) {
  const domain = `${operator.namespace}.svc`;
  const tlsOf = async (name: string) => {
    const files = await operator.secret(name);
    return { ca: files["ca.crt"] ?? "", cert: files["tls.crt"] ?? "", key: files["tls.key"] ?? "" };
  };
  const root = await tlsOf("quorate-root");
  const shop = await tlsOf("quorate-client-shop");
  const passwords = await operator.secret("quorate-passwords");
  await operator.quoratectl("rules apply -f - --propagation-delay=2s", JSON.stringify({ rules }));
  // The rules begin with the next of their longest windows.
  const cutOver = pause(13_000);
  const asRoot = {
    url: `https://quorate-agent.${domain}:8500`,
    dnsAddress: (await lookup(`quorate-agent.${domain}`)).address,
    ca: root.ca,
    token: `root:${passwords["root-password"]}`,
  };
  const identities = { ServiceIdentities: [{ ServiceName: "db" }, { ServiceName: "web" }] };
  const token = await eventually(30, "a token", () => {
    return clients.callAgent(asRoot, "acl/token", identities);
  });
  const agent = { ...asRoot, token: String(JSON.parse(token).SecretID) };
  const url = `https://quorate-router.${domain}:7206`;
  const routers = { url, ca: root.ca, token: passwords["sender-token"] ?? "" };
  const members = [0, 1, 2, 3, 4].map((n) => `https://quorate-${n}.quorate-members.${domain}:2379`);
  const discovery = await clients.Discovery.start(agent);
  const ledger = new clients.Ledger(`https://quorate.${domain}:2379`, shop);
  const identity = new clients.Identity(members, root);
  await cutOver;
  const metrics = new clients.Metrics(routers, receiver);
  return { ledger, identity, discovery, metrics, agent, routers };
}

/**
 * A workload's pods that have root's password or key, or the key of the authority that could make
 * one.
 */
async function findHoldersOfRoot(
  operator: Operator,
  workload = "quorate",
): Promise<readonly string[]> {
  const secrets = [
    (await operator.secret("quorate-passwords"))["root-password"],
    (await operator.secret("quorate-root"))["tls.key"],
    (await operator.secret("quorate-ca"))["tls.key"],
  ];
  const holders: string[] = [];
  for (const { name } of (await operator.pods(workload)).map(({ metadata }) => metadata)) {
    const show = "env; find /etc/quorate /run /tmp -type f -exec cat {} + || true";
    const seen = await run([
      "kubectl",
      "-n",
      operator.namespace,
      "exec",
      name,
      "--",
      "sh",
      "-c",
      show,
    ]);
    if (secrets.some((secret = "") => seen.includes(secret))) holders.push(name);
  }
  return holders;
}

/** Which writes a plan of `recover` says to be lost. */
function lossesOf(plan: string): (write: clients.Write) => boolean {
  const [, date, time] = /Restore the backup of (\S+) (\S+) UTC/.exec(plan) ?? [];
  if (date !== undefined) return ({ at }) => at >= Date.parse(`${date}T${time}Z`);
  const [, kept] = /(?:Continue with "\S+",|keys? at) revision ([\d,]*\d)/.exec(plan) ?? [];
  assert.ok(kept !== undefined, `The plan does not say what is kept:\n${plan}`);
  return ({ revision }) => revision > Number(kept.replaceAll(",", ""));
}

const turns: { readonly isAlone: boolean; readonly end: Promise<void> }[] = [];

/**
 * Lets the steps of both releases run side by side, except those that need the node's processors
 * alone.
 */
function inTurn(isAlone: boolean, body: () => Promise<void>): Promise<void> {
  const earlier = turns.filter((turn) => isAlone || turn.isAlone).map(({ end }) => end);
  const end = Promise.allSettled(earlier).then(body);
  turns.push({ isAlone, end });
  return end;
}

async function live(t: TestContext, way: Way): Promise<void> {
  const operator = new Operator(way);
  await using receiver = new Receiver();
  const receiverUrl = await receiver.listen(0, nodeAddress);
  const subtest = stepsOf(t);
  // The reporter holds back all results of the second release until the first has ended.
  const plainStep = (name: string, body: () => Promise<void>) =>
    subtest(name, () =>
      inTurn(name === eviction, body).catch((error: unknown) => {
        console.log(`${way}: FAILED ${name}: ${error}`);
        throw error;
      }),
    );
  let started: Awaited<ReturnType<typeof startWitnesses>> | undefined;
  await plainStep("0.6.0 is installed", async () => {
    await operator.install(EARLIER_CHART, valuesOf(receiverUrl));
    started = await startWitnesses(operator, receiver);
    // The admin pod has them, which shows that the search can find them.
    assert.equal((await findHoldersOfRoot(operator, "quorate-admin")).length, 1);
  });
  if (started === undefined) return;
  const { ledger, identity, discovery, metrics, agent, routers } = started;
  const callers = [ledger, identity, discovery];
  t.after(async () => {
    for (const witness of callers) witness.close();
    await metrics.close();
  });

  /**
   * Waits until all witnesses are served, and returns the promises that they saw broken.
   *
   * @param delayMillis - Results that are younger are left to the next judgement.
   */
  const judge = async (delayMillis = 0, mayRestart = false): Promise<readonly string[]> => {
    const now = Date.now();
    await eventually(comebackSeconds, "the witnesses to be served", () => {
      for (const witness of callers) witness.assertServedSince(now);
      metrics.assertServed(now, now - delayMillis);
    });
    const ofMetrics = metrics.judge(now - delayMillis, mayRestart);
    return [...callers.flatMap(({ broken }) => [...broken]), ...ofMetrics];
  };
  const problems = new Set<string>();
  const step = (name: string, body: () => Promise<void>, kind?: "upgrade" | "disaster") =>
    plainStep(name, async () => {
      const begin = Date.now();
      operator.log(`=== ${name}`);
      await body();
      const judgement = kind === "upgrade" ? judge(0, true) : judge(latenessMillis);
      const [found] = await Promise.all([judgement, operator.awaitHealth()]);
      const pauses = callers.map((witness) => witness.takeLongestPause());
      const says = pauses.map(({ what, millis }) => `${what} ${(millis / 1_000).toFixed(1)} s`);
      const seconds = Math.round((Date.now() - begin) / 1_000);
      console.log(`${way}: ${name} in ${seconds} s. Longest pauses: ${says.join(", ")}`);
      const isSlow = kind !== "disaster" && pauses.some(({ millis }) => millis > pauseMaxMillis);
      for (const problem of [...found, ...(isSlow ? [`${name}: a pause is too long`] : [])]) {
        if (!problems.has(problem)) console.log(`${way}: BROKEN ${problem}`);
        problems.add(problem);
      }
    });
  const disaster = (name: string, volumes: string[], numbers: number[], hasCopy = false) => {
    const play = async (): Promise<void> => {
      const backup = hasCopy ? await operator.saveBackup() : undefined;
      await discovery.withoutQuorum(async () => {
        await operator.lose(volumes, numbers);
        await operator.recover(backup, (plan) => {
          operator.log(`The plan gives up ${ledger.excuse(lossesOf(plan))} acknowledged writes`);
          identity.expectRecovery();
        });
      });
      await operator.awaitPods();
    };
    return step(name, play, "disaster");
  };

  const upgrade = async (): Promise<void> => {
    assert.deepEqual(await judge(), []);
    const keeping = async (keepAnonymous: boolean): Promise<void> => {
      const values = { ...valuesOf(receiverUrl), security: { keepAnonymous } };
      await operator.upgrade(chartDirectory, values);
      await operator.awaitPods();
    };
    const list = (token = "") => clients.callAgent({ ...agent, token }, "catalog/services");
    await keeping(true);
    assert.match(await list(), /"db"/);
    const { token } = await operator.secret("quorate-token-traefik");
    await keeping(false);
    await eventually(30, "the catalog to need a token", async () => {
      assert.doesNotMatch(await list(), /"db"/);
    });
    assert.match(await list(token), /"db"/);
    assert.deepEqual(await findHoldersOfRoot(operator), []);
  };
  await step("it is upgraded", upgrade, "upgrade");
  await step(eviction, async () => {
    discovery.isAgentAway = true;
    const suffixes = ["", "-agent", "-aggregator", "-router", "-admin"];
    await Promise.all(suffixes.map((suffix) => operator.evict(`quorate${suffix}`)));
    await operator.awaitPods();
  });
  discovery.isAgentAway = false;
  await step("it grows", async () => {
    await operator.upgrade(chartDirectory, valuesOf(receiverUrl, 5, 3));
    // The aggregators' update, with its minute between pods, goes on into the next step.
    await operator.awaitPods("statefulset/quorate statefulset/quorate-router");
    await operator.kubectl("wait --for=condition=Ready pod/quorate-aggregator-2");
    assert.equal((await operator.quoratectl("member list")).match(/, false$/gm)?.length, 5);
  });
  await step("it shrinks", async () => {
    for (const name of ["quorate-4", "quorate-3"]) await operator.removeMember(name);
    await operator.upgrade(chartDirectory, valuesOf(receiverUrl));
    await operator.awaitPods();
    const claims = "data-quorate-3 backups-quorate-3 data-quorate-4 backups-quorate-4";
    await operator.kubectl(`delete pvc ${claims}`);
  });
  await step("a member loses its volume", async () => {
    await operator.lose(["data"], [0]);
    await operator.awaitPods();
  });
  await disaster("the majority loses its volumes", ["data", "backups"], [0, 1]);
  await disaster("all members lose their data", ["data"], [0, 1, 2]);
  await disaster("all members lose data and backups", ["data", "backups"], [0, 1, 2], true);

  await t.test("no promise was broken", async () => {
    for (const problem of await judge()) problems.add(problem);
    assert.deepEqual([...problems], []);
  });
  await plainStep("the witnesses reject wrong results", async () => {
    await operator.quoratectl("del shop/1");
    await clients.register(agent, "db", "10.201.0.1");
    const stray = scrapeAt(Date.now() + 1_000).filter(
      ({ labels }) => labels["__name__"] === "load",
    );
    const renamed = stray.map((sample) => ({ ...sample, labels: { ...sample.labels, pod: "3" } }));
    await clients.send(
      routers,
      renamed.map((sample) => ({ ...sample, value: 1 })),
    );
    await pause(2_000);
    const broken = (await judge()).filter((each) => !problems.has(each)).join("\n");
    for (const pattern of [
      /writes are lost, from shop\/1$/m,
      /DNS gives "10.201/,
      /load,1 is wrong/,
    ])
      assert.match(broken, pattern);
    await operator.quoratectl("auth disable");
    await eventually(30, "a store without users to be noticed", () => {
      assert.match([...identity.broken].join(), /serves without users/);
    });
  });
}

/** A new release has to record that its cluster exists, without a second upgrade or apply. */
async function installAnew(way: Way): Promise<void> {
  const operator = new Operator(way, `new-${way}`);
  await operator.install(chartDirectory, { member: { resources }, agent: { enabled: false } });
  assert.deepEqual(await findHoldersOfRoot(operator), []);
  await operator.quoratectl("put kept yes");
  const backup = await operator.saveBackup();
  await operator.lose(["data", "backups"], [0, 1, 2]);
  // Members would found a cluster after four seconds.
  await pause(10_000);
  await operator.recover(backup, (plan) => assert.match(plan, /No member that responds has data/));
  assert.equal(await operator.quoratectl("get kept --print-value-only"), "yes\n");
  await operator.kubectl(`delete namespace ${operator.namespace}`);
}

describe("on a kubelet", { concurrency: true }, () => {
  before(() => startNode([QUORATE_IMAGE, EARLIER_IMAGE]));
  for (const way of ["helm", "rendered"] as const) {
    test(`the chart keeps its promises: ${way}`, async (t) => {
      try {
        await live(t, way);
      } finally {
        await new Operator(way).kubectl("get pods,events --output=wide");
      }
    });
  }
  test("a new release waits for recover when it has lost all volumes", async (t) => {
    for (const way of ["helm", "rendered"] as const) await t.test(way, () => installAnew(way));
  });
  test("a parent chart embeds the store, whose backups go to S3 and back", embed);
});
