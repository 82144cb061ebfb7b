/** Runs an aggregator's log and leader through a case, on a driven clock. */
import assert from "node:assert/strict";
import { checkRuleFile } from "@quorate/operations";
import { SimFileSystem } from "../../../support/sim/index.ts";
import { decodeLabels, isStaleMarker, readBatch } from "@quorate/samples";
import type { Flush } from "../../../../packages/aggregator/src/model/flush.ts";
import { seriesIn } from "../../../../packages/aggregator/src/model/queued-series.ts";
import { commandLine } from "../../../../packages/aggregator/src/options.ts";
import { settingsOf } from "../../../../packages/aggregator/src/pipeline/config.ts";
import { rulesOf } from "../../../../packages/aggregator/test/aggregate/rules-of.ts";
import { createBed } from "../../../../packages/aggregator/test/pipeline-bed.ts";
import {
  encodeMetadata,
  encodeSamples,
  type Sample,
} from "../../../support/traffic/write-request.ts";
import type { Case } from "./draw.ts";
import { beginSeconds, lastSecond, metadata, scrapes } from "./fleet.ts";

/** Prometheus sends its samples and its metadata at these intervals. */
const sendSeconds = 5;
const metadataSeconds = 60;

/** Many cases have the same scrapers, and encoding takes longer than aggregating. */
const requests = new Map<string, Uint8Array>();

/** @returns The samples that a store has behind the aggregator; undefined if the file is refused. */
export async function play(drawn: Case): Promise<readonly Sample[] | undefined> {
  const text = JSON.stringify({ rules: drawn.rules });
  const { problems } = checkRuleFile("rules.yaml", Buffer.from(text));
  if (problems.some(({ severity }) => severity === "error")) return undefined;

  const parsed = commandLine.parse(["--rules-file=rules.yaml", "--remote-write-url=none"], {});
  assert.ok(parsed.kind === "run");
  const { scheduler, clock, settle, open, lead } = createBed({
    ...settingsOf(parsed.options),
    rules: rulesOf(text),
    wallMillis: 1_000 * beginSeconds,
  });
  const log = await open(new SimFileSystem());
  const leader = await lead(log);
  const write = (bytes: Uint8Array) => {
    const receivedMillis = clock.wallMillis();
    return settle(
      leader.write(readBatch({ format: "prometheus-1", source: "", receivedMillis, bytes })),
    );
  };
  for (let end = sendSeconds; end <= lastSecond + 60; end += sendSeconds) {
    await scheduler.advanceAndDrain(1_000 * (beginSeconds + end) - clock.wallMillis());
    for (let scraper = 0; scraper < drawn.scrapers; scraper++) {
      await write(requestOf(scraper, drawn.replicaLabel, end));
      const sinceSeconds = end - drawn.metadataSecond - 2 * sendSeconds * scraper;
      if (drawn.hasMetadata && sinceSeconds >= 0 && sinceSeconds % metadataSeconds === 0)
        await write(encodeMetadata(metadata));
    }
  }
  const flushes = await settle(Array.fromAsync(log.queue.all()));
  leader.end();
  return deduplicate(flushes.flatMap(samplesIn), drawn.replicaLabel);
}

function requestOf(scraper: number, replicaLabel: string | undefined, end: number): Uint8Array {
  return requests.getOrInsertComputed(`${scraper} ${replicaLabel} ${end}`, () => {
    const external = replicaLabel === undefined ? {} : { [replicaLabel]: `${scraper}` };
    const samples = scrapes(scraper, end - sendSeconds, end);
    return encodeSamples(
      samples.map((each) => ({ ...each, labels: { ...each.labels, ...external } })),
    );
  });
}

function samplesIn(flush: Flush): readonly Sample[] {
  return [...seriesIn(flush.requests)].flatMap(({ key, samples }) => {
    const labels = Object.fromEntries(decodeLabels(key).map(({ name, value }) => [name, value]));
    return samples.map(([atMillis, value]) => {
      assert.ok(typeof value === "number");
      return { labels, atMillis, value: isStaleMarker(value) ? "stale" : value } as const;
    });
  });
}

/** Like Mimir, keeps one scraper's series without its label, and all series that have none. */
function deduplicate(samples: readonly Sample[], replicaLabel = ""): readonly Sample[] {
  return samples.flatMap((sample) => {
    const { [replicaLabel]: replica = "0", ...labels } = sample.labels;
    return replica === "0" ? [{ ...sample, labels }] : [];
  });
}
