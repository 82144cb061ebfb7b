/**
 * Finds out whether a receiver is also a sender, and keeps from it what would double its sums. A
 * Prometheus shows its `remote_write` URLs in its configuration; if one of them is a URL at which
 * the aggregators get requests, there is a loop. Waiting for a result to come back would be too
 * late, since the first one already doubles a sum.
 */
import type { LayoutStatus } from "@quorate/placement";
import {
  type Clock,
  type Logger,
  onAbort,
  parseFields,
  sleep,
  type Timers,
  toFields,
} from "@quorate/platform";
import { type CompiledRules, parseStoragePolicy, parseYaml } from "@quorate/rules";
import type { Flush } from "../model/flush.ts";
import { newNameTest, type PrometheusConfig, withoutDoubles } from "./doubling.ts";
import { ReceiverConnection } from "./receiver-connection.ts";
import { type Receiver, shownName } from "./receiver.ts";
import type { WriteUrls } from "./write-urls.ts";

export interface LayoutDependencies {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly urls: Pick<WriteUrls, "follow" | "has">;
  /** The rules by namespace: the same object for as long as they do not change. */
  rules(): ReadonlyMap<string, CompiledRules>;
  /** Called whenever {@link LayoutWatch.status} may have changed. */
  onChange(): void;
}

/** How a sender of a flush waits for a receiver that has yet to show its configuration. */
export interface Asking {
  readonly signal: AbortSignal;
  /** Resolves when the receiver responds to writes. */
  untilReachable(): Promise<unknown>;
}

/** A receiver whose URL is like that of a Prometheus. */
interface Watched {
  readonly connection: ReceiverConnection;
  /** The receiver's last response; undefined before the first. */
  config?: PrometheusConfig | "none";
  /** The request that flushes wait for, and whether it got a response; undefined before the first. */
  asked?: Promise<boolean>;
  /** Whether the log has said that it lacks external labels. */
  hasWarned?: boolean;
}

const writePath = /\/api\/v1\/write\/?$/;
const askAgainMillis = 60_000;

/** Knows how an instance stands between its senders and receivers. */
export class LayoutWatch {
  readonly #dependencies: LayoutDependencies;
  readonly #closed = new AbortController();
  readonly #watched = new Map<Receiver, Watched>();
  readonly #newNameTests = new WeakMap<object, (name: string) => boolean>();

  constructor(receivers: readonly Receiver[], dependencies: LayoutDependencies) {
    const { clock, timers } = dependencies;
    this.#dependencies = dependencies;
    for (const receiver of receivers) {
      const url = new URL(receiver.url);
      if (!writePath.test(url.pathname)) continue;
      url.pathname = url.pathname.replace(writePath, "/api/v1/status/config");
      const connection = new ReceiverConnection({ ...receiver, url: url.href }, clock, timers);
      this.#watched.set(receiver, { connection });
    }
  }

  get status(): LayoutStatus {
    const loops = [...this.#watched].filter(([, watched]) => this.#loopOf(watched) !== undefined);
    return {
      loops: loops.map(([receiver]) => ({
        url: shownName(receiver),
        windowsMillis: receiver.storagePolicies?.map((policy) =>
          Number(parseStoragePolicy(policy).windowNanos / 1_000_000n),
        ),
      })),
    };
  }

  /** Receivers are not asked before some Prometheus has written. */
  start(): void {
    if (this.#watched.size === 0) return;
    this.#dependencies.urls.follow(() => {
      for (const watched of this.#watched.values()) {
        if (watched.asked === undefined) void this.#keepAsking(watched);
        watched.asked = this.#ask(watched);
      }
    });
  }

  /**
   * The part of a flush that a receiver may get; the same object if that is all of it.
   *
   * @throws The signal's reason when it aborts.
   */
  async fit(receiver: Receiver, flush: Flush, { signal, untilReachable }: Asking): Promise<Flush> {
    const watched = this.#watched.get(receiver);
    if (watched?.asked === undefined) return flush;
    if (!(await unlessAborted(watched.asked, signal))) {
      await untilReachable();
      // If only this request fails, a proxy keeps it from the receiver, and samples must not wait.
      watched.asked = this.#ask(watched).then(() => true);
      await unlessAborted(watched.asked, signal);
    }
    const loop = this.#loopOf(watched);
    if (loop === undefined) return flush;
    if (loop.externalLabels.size === 0 && watched.hasWarned !== true) {
      watched.hasWarned = true;
      this.#dependencies.logger.warn("A receiver also sends, and has no external labels", {
        receiver: shownName(receiver),
        effect: "it gets no pass-through series of another Prometheus that writes to the same URL",
        remedy: 'if there is one, give the receiver "global: { external_labels: { site: main } }"',
      });
    }
    const rules = this.#dependencies.rules();
    const isNewName =
      this.#newNameTests.get(rules) ??
      newNameTest([...rules.values()].map(({ ruleSet }) => ruleSet));
    this.#newNameTests.set(rules, isNewName);
    return withoutDoubles(flush, loop, isNewName);
  }

  close(): void {
    this.#closed.abort();
    for (const { connection } of this.#watched.values()) connection.close();
  }

  /** The receiver's configuration, if it writes to the aggregators. */
  #loopOf({ config }: Watched): PrometheusConfig | undefined {
    if (config === undefined || config === "none") return undefined;
    const { urls } = this.#dependencies;
    return config.remoteWriteUrls.some((url) => urls.has(url)) ? config : undefined;
  }

  async #keepAsking(watched: Watched): Promise<void> {
    const { timers } = this.#dependencies;
    while (watched.config !== "none" && (await sleep(timers, askAgainMillis, this.#closed.signal)))
      await this.#ask(watched);
  }

  /** Reads a receiver's configuration. Never rejects. @returns Whether it has responded. */
  async #ask(watched: Watched): Promise<boolean> {
    // Other stores log each request for an unknown path as an error.
    if (watched.config === "none") return true;
    // A receiver that is down is reported by its writer.
    const response = await watched.connection.get(this.#closed.signal).catch(() => undefined);
    if (response === undefined || response.status >= 500 || response.status === 429) return false;
    // A Prometheus stays one, even if a proxy or a changed password refuses a request.
    watched.config = parseConfig(response.text) ?? watched.config ?? "none";
    this.#dependencies.onChange();
    return true;
  }
}

async function unlessAborted<Value>(promise: Promise<Value>, signal: AbortSignal): Promise<Value> {
  const aborted = Promise.withResolvers<never>();
  const stopWaiting = onAbort(signal, () => aborted.reject(signal.reason));
  return await Promise.race([promise, aborted.promise]).finally(stopWaiting);
}

/**
 * Reads Prometheus' `/api/v1/status/config`; undefined for any other response. Prometheus prints
 * its configuration in a fixed form, and parsing megabytes of YAML would hold up samples.
 */
function parseConfig(body: string): PrometheusConfig | undefined {
  const { yaml } = toFields(parseFields(body)["data"]);
  if (typeof yaml !== "string") return undefined;
  const sections = yaml.split(/^(?=\w)/m);
  const section = (name: string): string => sections.find((each) => each.startsWith(name)) ?? "";
  const urls = [...section("remote_write:").matchAll(/^ *- url: (\S+)$/gm)];
  return {
    remoteWriteUrls: urls.flatMap(([, url = ""]) => URL.parse(url) ?? []),
    externalLabels: externalLabelsIn(section("global:")),
  };
}

function externalLabelsIn(yaml: string): ReadonlyMap<string, string> {
  try {
    const { global } = toFields(parseYaml(yaml).documents[0]?.toJS());
    const labels = Object.entries(toFields(toFields(global)["external_labels"]));
    return new Map(labels.map(([name, value]) => [name, String(value)]));
  } catch {
    // No Prometheus prints YAML that cannot be read.
    return new Map();
  }
}
