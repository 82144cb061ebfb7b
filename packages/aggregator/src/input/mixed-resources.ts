import { hash } from "node:crypto";
import type { Clock, Logger } from "@quorate/platform";
import { decodeLabels, type Input, listOtlpResources } from "@quorate/samples";

/** A resource that was not seen for this long counts as gone, as its series would be stale in PromQL. */
const endedMillis = 300_000;
const quietMillis = 600_000;
/** The most label sets to remember. At this size, all are forgotten. */
const rememberedMax = 100_000;

/**
 * Warns of different OTLP resources that give their series the same labels, such as two pods without
 * `service.instance.id`. Rules tell them apart, but a receiver of pass-through samples cannot: it sees
 * one counter that jumps between two values.
 *
 * One resource replacing another, as after a restart, is harmless. So the warning comes only when a
 * resource is seen again after another one with the same labels: A, B, A.
 */
export class MixedResources {
  readonly #clock: Pick<Clock, "monotonicMillis">;
  readonly #logger: Logger;
  /** The resource that was seen with each label set, keyed by a hash of the tenant and the labels. */
  readonly #known = new Map<string, { digest: string; seenMillis: number; hasOther: boolean }>();
  #warnedMillis = -Infinity;

  constructor(clock: Pick<Clock, "monotonicMillis">, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Checks the resources of an accepted request. Formats other than OTLP have none. */
  check(input: Input): void {
    const nowMillis = this.#clock.monotonicMillis();
    if (nowMillis - this.#warnedMillis < quietMillis) return;
    for (const { labels, digest } of listOtlpResources(input)) {
      const key = hash("sha256", `${input.tenant ?? ""} ${labels}`, "base64");
      const known = this.#known.get(key);
      if (known?.digest === digest && known.hasOther) return this.#warn(input, labels, nowMillis);
      if (
        known !== undefined &&
        known.digest !== digest &&
        nowMillis - known.seenMillis < endedMillis
      )
        known.hasOther = true;
      else {
        if (this.#known.size >= rememberedMax) this.#known.clear();
        this.#known.set(key, { digest, seenMillis: nowMillis, hasOther: false });
      }
    }
  }

  #warn({ source, tenant }: Input, labels: string, nowMillis: number): void {
    this.#warnedMillis = nowMillis;
    this.#known.clear();
    const pairs = decodeLabels(labels).map(({ name, value }) => `${name}=${JSON.stringify(value)}`);
    this.#logger.warn(
      "Several OTLP resources have the same labels: receivers mix their pass-through samples",
      {
        labels: `{${pairs.join(",").slice(0, 1_000)}}`,
        source,
        ...(tenant !== undefined && { tenant }),
        remedy:
          "give each sender its own service.instance.id, or name an attribute in which they differ, " +
          "such as k8s.pod.name, in --otlp-promote-resource-attributes",
      },
    );
  }
}
