/** How soon each page of the console can be used on a large store, and what an open one costs the member. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Client, connect, op } from "@quorate/client";
import { Election, openSession } from "@quorate/recipes";
import { startAgent } from "../../support/agent-program.ts";
import { launchBrowser } from "../../support/browser.ts";
import { ClusterProcesses } from "../../support/cluster-processes.ts";
import { cpuSeconds } from "../process-usage.ts";
import { median } from "../statistics.ts";
import { digits, layOut } from "../table.ts";

const keys = 100_000;
const instances = 10_000;
const openMillis = 10_000;

/** Each with a text that shows when it has its data. */
const views = [
  ["services", "50 of 50"],
  ["services?name=service-7", "Start maintenance"],
  ["locks", "leads"],
  ["rules", "Start with an example"],
  ["keys?prefix=/app/", "1,000 keys"],
  ["keys?prefix=/app/team-50/", "revision "],
  ["keys?search=setting-99999", "/setting-99999"],
  ["cluster", "1 of 1"],
] as const;

/** Yields the table. */
export async function* measureConsole(): AsyncGenerator<string> {
  await using cluster = await ClusterProcesses.start(1);
  await using client = connect({ endpoints: cluster.endpoints });
  await using agent = await startAgent([`--endpoints=${cluster.endpoints.join()}`]);
  await using browser = await launchBrowser();
  await fill(client, agent.url);
  await using session = await openSession(client, { ttlSeconds: 60 });
  await new Election(client, "scheduler").campaign(session, "host-1");
  const pids = [cluster.member(0).pid ?? 0];
  const whileOpen = async (): Promise<readonly number[]> => {
    const before = await cpuSeconds(pids);
    await sleep(openMillis);
    const percent = (100_000 * ((await cpuSeconds(pids)) - before)) / openMillis;
    const puts: number[] = [];
    for (const end = performance.now() + openMillis; performance.now() < end; await sleep(5)) {
      const began = performance.now();
      await client.put("probe", "");
      puts.push(performance.now() - began);
    }
    return [percent, median(puts), puts.sort((a, b) => a - b)[Math.floor(0.99 * puts.length)] ?? 0];
  };
  // An operator's browser is running already. Its own start would take both cores from the first view.
  const page = await browser.newPage();
  await page.goto(`http://${cluster.endpoints[0]}/version`);
  await sleep(openMillis);
  const rows: (readonly [string, readonly number[]])[] = [
    ["closed", [NaN, NaN, ...(await whileOpen())]],
  ];
  let namesMillis = 0;
  for (const [place, text] of views) {
    const load = async (): Promise<number> => {
      await page.goto("about:blank");
      const began = performance.now();
      await page.goto(`http://${cluster.endpoints[0]}/console/#/${place}`);
      // Not a locator, whose waits grow to half a second.
      const see = async (wanted: string): Promise<void> => {
        while (!(await page.locator("body").textContent())?.includes(wanted)) await sleep(20);
      };
      if (namesMillis === 0) {
        await see("service-0");
        namesMillis = performance.now() - began;
      }
      await see(text);
      return performance.now() - began;
    };
    const [first, again] = [await load(), median([await load(), await load(), await load()])];
    rows.push([place, [first, again, ...(await whileOpen())]]);
  }
  const titles = ["first, ms", "again, ms", "member, % of a core", "Put p50, ms", "p99"];
  yield layOut(
    [
      { title: "view", align: "left" },
      ...titles.map((title) => ({ title, align: "right" as const })),
    ],
    rows.map(([title, figures]) => ({ cells: [title, ...figures.map(digits)] })),
  );
  yield `the first view lists the services after ${digits(namesMillis)} ms, before it has their health`;
}

/** Keys of 256 B in 100 folders, and services of 50 instances with a check each. */
async function fill(client: Client, agentUrl: string): Promise<void> {
  for (let first = 0; first < keys; first += 100) {
    const names = Array.from({ length: 100 }, (_, at) => `/app/team-${at}/setting-${first + at}`);
    await client
      .txn()
      .then(...names.map((name) => op.put(name, "x".repeat(256))))
      .commit();
  }
  let next = 0;
  const register = async (): Promise<void> => {
    for (let at; (at = next++) < instances;) {
      const Check = { TTL: "1h", Status: "passing" };
      const body = {
        ID: `instance-${at}`,
        Name: `service-${Math.floor(at / 50)}`,
        Port: 80,
        Tags: ["v1"],
        Check,
      };
      await (
        await fetch(`${agentUrl}/v1/agent/service/register`, {
          method: "PUT",
          body: JSON.stringify(body),
        })
      ).text();
    }
  };
  await Promise.all(Array.from({ length: 16 }, register));
}
