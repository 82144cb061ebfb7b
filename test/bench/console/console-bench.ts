/**
 * How soon each page of the console can be used on a large store, and what an open one costs the
 * member.
 */
import { readFile } from "node:fs/promises";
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
const repeats = 5;

/** Each with a text that shows when it has its data. */
const views = [
  ["services", "service-0", "services, the names"],
  ["services", "50 of 50", "services, with health"],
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
  const pid = cluster.member(0).pid ?? 0;
  const whileOpen = async (): Promise<readonly number[]> => {
    const before = await cpuSeconds([pid]);
    await sleep(openMillis);
    const percent = (100_000 * ((await cpuSeconds([pid])) - before)) / openMillis;
    const puts: number[] = [];
    for (const end = performance.now() + openMillis; performance.now() < end; await sleep(5)) {
      const began = performance.now();
      await client.put("probe", "");
      puts.push(performance.now() - began);
    }
    return [percent, median(puts), puts.sort((a, b) => a - b)[Math.floor(0.99 * puts.length)] ?? 0];
  };
  // An operator's browser is running already. Its own start would take both cores from the first
  // view.
  const page = await browser.newPage();
  await page.goto(`http://${cluster.endpoints[0]}/version`);
  await sleep(openMillis);
  const rows: (readonly [string, readonly number[]])[] = [
    ["closed", [NaN, NaN, NaN, ...(await whileOpen())]],
  ];
  for (const [place, text, title = place] of views) {
    const loads = async (prepare?: () => Promise<void>): Promise<number[]> => {
      const millis: number[] = [];
      while (millis.length < repeats) {
        await page.goto("about:blank");
        await prepare?.();
        const began = performance.now();
        await page.goto(`http://${cluster.endpoints[0]}/console/#/${place}`);
        await page.evaluate(untilDrawn(text));
        millis.push(performance.now() - began);
      }
      return millis;
    };
    const first = await loads(() => endConsole(pid));
    const again = median(await loads());
    rows.push([title, [median(first), Math.max(...first), again, ...(await whileOpen())]]);
  }
  const titles = ["first, ms", "slowest", "again, ms", "member, % of a core", "Put p50, ms", "p99"];
  yield layOut(
    [
      { title: "view", align: "left" },
      ...titles.map((title) => ({ title, align: "right" as const })),
    ],
    rows.map(([title, figures]) => ({ cells: [title, ...figures.map(digits)] })),
  );
}

/** A script for the page. To ask it again and again would take a core from the console. */
function untilDrawn(text: string): string {
  return `new Promise((resolve) => {
    const look = () => document.body.textContent.includes(${JSON.stringify(text)}) && requestAnimationFrame(resolve);
    new MutationObserver(look).observe(document.body, { childList: true, subtree: true });
    look();
  })`;
}

/** Ends the console's process, as its member does after ten idle minutes. */
async function endConsole(memberPid: number): Promise<void> {
  const children = await readFile(`/proc/${memberPid}/task/${memberPid}/children`, "utf8");
  for (const child of children.match(/\d+/g) ?? []) process.kill(Number(child));
  await sleep(1_000);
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
