/** What the chart's pod must do when it is one aggregator with one file. */
import assert from "node:assert/strict";
import { until } from "../support/deadline.ts";
import type { Resource } from "../support/manifests.ts";
import * as checks from "../support/pod-checks.ts";
import { Pods } from "../support/pods.ts";

const pod = "quorate-aggregator-0";
const host = `${pod}.quorate-aggregator`;
const url = `https://${host}.quorate.svc:7206`;

const ruleFor = (metric: string): string =>
  `  - { match: ${metric}, without: [pod], interval: 1s, type: counter, lateness: 1s }\n`;

/** @param release - Installs or upgrades the chart with these rules, and lists its resources. */
export async function checkAggregatorAlone(
  release: (rules: string) => Promise<readonly Resource[]>,
): Promise<void> {
  await using pods = new Pods();
  const received = await checks.startReceiver(pods);
  const first = `rules:\n${ruleFor("orders_total")}`;
  await pods.apply(await release(first));
  assert.deepEqual(pods.names, [pod]);
  pods.start(pod);
  await checks.ready(pods);
  await checks.checkSamples(pods, [host], received);

  const headers = { authorization: `Bearer ${pods.secret("quorate-passwords", "sender-token")}` };
  /** Sends the value of one pod's counter, and reads the total. */
  const totalAfter = async (metric: string, value: number): Promise<number | undefined> => {
    const timestamp = String(Math.floor(Date.now() / 1_000));
    const body = JSON.stringify({ tags: { __name__: metric, pod: "a" }, timestamp, value });
    await pods.request(`${url}/api/v1/json/write`, { method: "POST", headers, body });
    const { text } = await pods.request(`${url}/results`, { headers });
    const [, total] = new RegExp(`^${metric}\\S* (\\d+)`, "m").exec(text) ?? [];
    return total === undefined ? undefined : Number(total);
  };
  const reaches = (metric: string, value: number, total: number): Promise<unknown> =>
    until(120_000, `a total of ${total} for ${metric}`, async () => {
      return (await totalAfter(metric, value)) === total || undefined;
    });
  await reaches("orders_total", 100, 0);
  await reaches("orders_total", 107, 7);

  await pods.apply(await release(first + ruleFor("mails_total")));
  pods.updateFiles();
  await reaches("mails_total", 5, 0);
  await reaches("orders_total", 110, 10);
  const { stdout, stderr } = await pods.quoratectl(pod, "rules get");
  assert.match(stdout, /mails_total/, stderr);

  await pods.delete(pod);
  pods.start(pod);
  await checks.ready(pods);
  await reaches("orders_total", 111, 11);
}
