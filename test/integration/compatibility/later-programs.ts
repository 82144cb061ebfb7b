/** Runs today's programs on a fixture whose aggregator got the scrapes of `scrapes.ts`. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { ChildProgram } from "../../support/child-program.ts";
import { until } from "../../support/deadline.ts";
import type { Sample } from "../../support/traffic/write-request.ts";
import { Receiver, scrapeAt, scrapeMillis, steps, write } from "./scrapes.ts";

export const waitMillis = 120_000;

/**
 * Starts programs whose clocks begin 93 seconds after the fixture's last scrape, so that nothing in
 * it grows old.
 */
export class LaterPrograms {
  readonly #firstScrapeMillis: number;
  readonly #lastScrapeMillis: number;
  readonly nowMillis: number;

  constructor(firstScrapeMillis: number, lastScrapeMillis: number) {
    this.#firstScrapeMillis = firstScrapeMillis;
    this.#lastScrapeMillis = lastScrapeMillis;
    this.nowMillis = lastScrapeMillis + 93_000;
  }

  start(name: string, words: readonly string[]): ChildProgram {
    const clock = `--import=${new URL("./set-clock.mjs", import.meta.url).href}?${this.nowMillis}`;
    const main = join(import.meta.dirname, "../../../node_modules/.bin", name);
    return new ChildProgram(process.execPath, [clock, main, ...words], {
      timeoutMillis: waitMillis,
    });
  }

  startAgent(
    folder: string,
    endpoints: readonly string[],
    ...flags: readonly string[]
  ): ChildProgram {
    return this.start("quorate-agent", [
      ...["--node=host", `--data-dir=${folder}/agent`, `--endpoints=${endpoints.join()}`],
      ...["--http-address=127.0.0.1:0", "--dns-address=127.0.0.1:0"],
      ...["--advertise-address=127.0.0.1", "--node-ttl=5m", ...flags],
    ]);
  }

  startAggregator(
    folder: string,
    endpoints: readonly string[],
    flags: readonly string[],
  ): ChildProgram {
    return this.start("quorate-aggregator", [
      ...[`--data-dir=${folder}/aggregator`, `--endpoints=${endpoints.join()}`],
      ...["--listen-url=http://127.0.0.1:0", "--lateness=1m", "--leader-ttl=1m"],
      ...["--originals=send", ...flags],
    ]);
  }

  /**
   * Sends the scrapes since the fixture's last one, until the receiver has 21 seconds more.
   *
   * @param moreAt - Further samples of each scrape.
   * @returns What the receiver lacks or has wrong, since the fixture's first scrape.
   */
  async resumeScrapes(
    url: string,
    receiver: Receiver,
    moreAt: (atMillis: number) => readonly Sample[] = () => [],
  ): Promise<readonly string[]> {
    const firstMillis = this.#firstScrapeMillis;
    const nowMillis = this.nowMillis;
    const send = async (first: number, last: number): Promise<void> => {
      const samples = steps(first, last, scrapeMillis).flatMap((atMillis) => [
        ...scrapeAt(atMillis),
        ...moreAt(atMillis),
      ]);
      assert.deepEqual(await write(url, samples), { status: 204, text: "" });
    };
    // After a restart, windows wait for the backlog. It is one request, so none closes between its
    // parts.
    await send(this.#lastScrapeMillis + scrapeMillis, nowMillis);
    const endMillis = this.#lastScrapeMillis + 21_000;
    for (const atMillis of steps(nowMillis + scrapeMillis, nowMillis + waitMillis, scrapeMillis)) {
      if (receiver.hasReached(endMillis)) break;
      await pause(scrapeMillis);
      await send(atMillis, atMillis);
    }
    const beginMillis = firstMillis + 2_000;
    return receiver.problems({ firstMillis, beginMillis, endMillis });
  }

  /** Asserts that the series 1 and 2 hold the two places of the budget `shop`. */
  async assertAdmitted(url: string): Promise<void> {
    const atMillis = this.nowMillis;
    const order = (id: string) =>
      write(url, [{ labels: { __name__: "orders", id, team: "shop" }, atMillis, value: 1 }]);
    assert.match((await order("3")).text, /budget/);
    for (const id of ["1", "2"]) assert.deepEqual(await order(id), { status: 204, text: "" });
  }
}

/** A receiver that has the samples of the fixture's `received.json`. */
export function receiverOf(folder: string): Receiver {
  const receiver = new Receiver();
  for (const [name, samples] of JSON.parse(readFileSync(join(folder, "received.json"), "utf8")))
    receiver.series.set(name, samples);
  return receiver;
}

/** Waits until a program is ready. @returns Its URL. */
export async function urlOf(program: ChildProgram): Promise<string> {
  const log = await program.errorOutput(/"serving".*\n/);
  const url = `http://127.0.0.1:${/"serving","(?:httpPort":|url":"[^"]*:)(\d+)/.exec(log)?.[1]}`;
  await until(waitMillis, `${url} to be ready`, async () => {
    const response = await fetch(`${url}/readyz`);
    await response.text();
    return response.ok || undefined;
  });
  return url;
}
