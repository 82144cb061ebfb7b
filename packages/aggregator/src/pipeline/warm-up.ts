/**
 * Makes V8 compile the ingestion path before an instance reports ready. Otherwise the first
 * requests take several times as long, just when senders deliver their backlog.
 *
 * Synthetic scrapes go through separate logs, which have no files and no receivers.
 */
import { collectGarbage, nextTurn, noopLogger } from "@quorate/platform";
import {
  applyChanges,
  CompiledRules,
  createNamespace,
  parseRules,
  planChanges,
} from "@quorate/rules";
import { encodeLabels, readBatch, Scratch, type SeriesKey } from "@quorate/samples";
import { compress } from "../model/compress.ts";
import { SeriesSamples, SeriesWriter } from "../model/write-request.ts";
import { configOf } from "./config.ts";
import { Log, type LogDependencies, type LogOptions } from "./log.ts";
import { Senders } from "./senders.ts";
import { type Counter, Sequencer } from "./sequencer.ts";
import { SteadyClock } from "./steady-clock.ts";
import type { Term } from "./term.ts";

const ruleFile = `
rules: [{ match: connections, without: [pod], interval: 1m }]
rollupRules:
  - name: requests
    filter: __name__:requests_total
    targets:
      - pipeline: [rollup: { newName: all_total, excludeBy: [pod], aggregation: [Sum] }]
        storagePolicies: [1m:1d]`;
const names = ["requests_total", "requests_total", "connections", "other"];
const receivedMillis = Date.UTC(2026, 0);
/** V8 recompiles code when it meets new objects, so several logs are filled. */
const logs = 3;
const scrapes = 2;
const requestCount = 12;
const pods = 10;
const podSeries = 40;

export async function warmUp(
  options: LogOptions,
  dependencies: Omit<LogDependencies, "currentConfig"> & { readonly counter?: Counter | undefined },
): Promise<void> {
  const { timers, clock } = dependencies;
  const place = { placement: undefined, shardSet: 0, receivers: [""] };
  const config = configOf(options, { ...place, rules: createRules() });
  const keys = Array.from({ length: requestCount }, (_, request) => keysOf(request));
  const bodies = Array.from({ length: scrapes }, (_, scrape) =>
    keys.map((each) => bodyOf(each, receivedMillis - 40_000 * (scrapes - scrape))),
  ).flat();
  const counter = dependencies.counter?.createEmpty();
  const scratch = new Scratch();
  for (let left = logs; left > 0; left--) {
    // The earlier logs have filled the heap. Collecting them discards code that was compiled for
    // them, which must not happen in the first real scrape.
    if (left === 1) collectGarbage("regular");
    const log = await Log.open(
      { ...options, dataDirectory: undefined },
      { ...dependencies, logger: noopLogger, currentConfig: () => config },
    );
    const term: Term = {
      signal: new AbortController().signal,
      missing: [],
      append: (entry) => log.append(1, entry),
      committed: () => Promise.resolve(),
      isPresent: () => true,
    };
    term.append({ kind: "config", config });
    const senders = new Senders(options.latenessMillis, new SteadyClock(clock));
    const sequencer = new Sequencer(options, {
      log,
      term,
      senders,
      timers,
      hasCurrentRules: () => true,
    });
    const samples = { use: "all", source: "", tenant: "", canRepeat: true, isPlain: true } as const;
    for (const compressed of bodies) {
      const input = {
        format: "prometheus-1",
        source: "",
        receivedMillis,
        bytes: undefined,
      } as const;
      const batch = readBatch({ ...input, compressed }, { scratch });
      const part = { shardSet: 0, samples, compressed };
      await sequencer.write(part, counter?.add(String(left), batch) ?? batch);
      await nextTurn(timers);
    }
    if (left < logs) continue;
    // The first close changes fields that V8 has taken for constant, which discards the code that
    // reads them.
    term.append({ kind: "close", windowMillis: 60_000, endMillis: receivedMillis });
    term.append({ kind: "done" });
  }
}

function createRules(): ReadonlyMap<string, CompiledRules> {
  let ids = 0;
  const stamp = { nowNanos: 1n, cutoverNanos: 1n, author: "", newId: () => String(++ids) };
  const { ruleSet } = createNamespace({ namespaces: [] }, "default", undefined, stamp);
  const [document = {}] = parseRules(ruleFile);
  const changed = applyChanges(ruleSet, planChanges(ruleSet, document), stamp);
  return new Map([["default", new CompiledRules(changed)]]);
}

function keysOf(request: number): readonly SeriesKey[] {
  return Array.from({ length: pods * podSeries }, (_, at) => {
    const pod = request * pods + Math.floor(at / podSeries);
    return encodeLabels([
      { name: "__name__", value: names[pod % names.length] ?? "" },
      { name: "cluster", value: "a label that all series have, ".repeat(pod % 7 === 0 ? 5 : 3) },
      { name: "code", value: String(at % podSeries) },
      { name: "job", value: "pods" },
      ...(pod % 5 === 0 ? [] : [{ name: "namespace", value: `team-${pod % 11}` }]),
      { name: "pod", value: `pod-${pod}` },
      { name: "service", value: `service-${pod % 13}` },
    ]);
  });
}

function bodyOf(keys: readonly SeriesKey[], atMillis: number): Uint8Array {
  const writer = new SeriesWriter();
  for (const [at, key] of keys.entries()) {
    const samples = new SeriesSamples();
    samples.add(atMillis, (at * atMillis) / 7);
    writer.write(key, samples);
  }
  return compress(writer.take());
}
