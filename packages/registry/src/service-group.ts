/**
 * The instances of one service, and their protection.
 *
 * When most instances fail at once, the fault is often the checks' or the network's, and sending
 * all traffic to the rest would overload it. With a threshold of 0.5, and ten instances:
 *
 *     four fail within a minute      six of ten are healthy: the four are left out
 *     six fail within a minute       four of ten: the six stay available, marked as protected
 *     two of the six recover         six of ten: the other four are left out
 *
 * A single failure is never protected, nor is maintenance. Failures count only if this process saw
 * the instance healthy before. While instances are protected, later failures join them.
 */
import { isInMaintenance, type Instance, type Service } from "./views.ts";

/** Failures within this time count as one event. */
const togetherMillis = 60_000;

/** The instances of one service. If too many fail together, it keeps them available. */
export class ServiceGroup {
  readonly #threshold: number;
  readonly #instances = new Map<string, Instance>();
  /** When the instances of the present event failed, oldest first; monotonic. */
  readonly #failedMillis = new Map<string, number>();
  #healthyCount = 0;
  #view: Service | undefined;

  /** @param threshold - The healthy share below which failed instances are kept; 0: never. */
  constructor(threshold: number) {
    this.#threshold = threshold;
  }

  get isEmpty(): boolean {
    return this.#instances.size === 0;
  }

  get healthyCount(): number {
    return this.#healthyCount;
  }

  /** The service as readers get it. O(n log n) after a change, else constant. */
  get view(): Service {
    if (this.#view !== undefined) return this.#view;
    const instances = [...this.#instances.values()]
      .filter((each) => this.shows(each))
      .sort(
        (a, b) => compare(a.node.name, b.node.name) || compare(a.definition.id, b.definition.id),
      );
    const kept = new Set(
      this.#isProtecting() ? instances.filter(({ key }) => this.#failedMillis.has(key)) : [],
    );
    const available = instances.filter((each) => each.status !== "critical" || kept.has(each));
    this.#view = { instances, available, protected: kept };
    return this.#view;
  }

  /** A witness shows a crash only if no instance is left, apart from others in maintenance. */
  shows({ origin, definition: { id } }: Instance): boolean {
    const hides = (other: Instance): boolean =>
      other.origin?.kind !== "witness" && (!isInMaintenance(other) || other.definition.id === id);
    return origin?.kind !== "witness" || !this.#instances.values().some(hides);
  }

  set(instance: Instance, nowMillis: number): void {
    const { key } = instance;
    const wasHealthy = isHealthy(this.#instances.get(key));
    this.#forgetOldFailures(nowMillis);
    if (isHealthy(instance) || isInMaintenance(instance)) this.#failedMillis.delete(key);
    else if (wasHealthy) this.#failedMillis.set(key, nowMillis);
    this.#healthyCount += Number(isHealthy(instance)) - Number(wasHealthy);
    this.#instances.set(key, instance);
    this.#view = undefined;
  }

  delete(key: string, nowMillis: number): void {
    this.#forgetOldFailures(nowMillis);
    this.#healthyCount -= Number(isHealthy(this.#instances.get(key)));
    this.#instances.delete(key);
    this.#failedMillis.delete(key);
    this.#view = undefined;
  }

  #isProtecting(): boolean {
    const healthy = this.#healthyCount;
    const failed = this.#failedMillis.size;
    return failed > 1 && healthy / (healthy + failed) < this.#threshold;
  }

  #forgetOldFailures(nowMillis: number): void {
    if (this.#isProtecting()) return;
    for (const [key, millis] of this.#failedMillis) {
      if (millis >= nowMillis - togetherMillis) return;
      this.#failedMillis.delete(key);
    }
  }
}

function isHealthy(instance: Instance | undefined): boolean {
  return instance !== undefined && instance.status !== "critical";
}

function compare(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}
