import type { RefusedProgram } from "@quorate/api";
import type { Clock } from "@quorate/platform";
import type { MemberInstruments } from "@quorate/telemetry";

type Instruments = Pick<MemberInstruments, "quorate_refused_clients">;

interface Entry {
  readonly labels: RefusedProgram & { readonly address: string };
  readonly firstMillis: number;
  readonly lastMillis: number;
}

const maxKept = 50;
const keptMillis = 30_000;
/** A person who has forgotten a certificate fails once or twice. A program keeps trying. */
const lastingMillis = 15_000;

/**
 * Shows in the metrics which clients are being refused, because those cannot say so in the store.
 */
export class RefusedClients {
  readonly #clock: Pick<Clock, "monotonicMillis">;
  /** The least recently refused client comes first. */
  readonly #entries = new Map<string, Entry>();

  constructor(clock: Pick<Clock, "monotonicMillis">) {
    this.#clock = clock;
  }

  /** Takes a program's own announcement. @param peer - `host:port` */
  addProgram(peer: string, { program, name, reason }: RefusedProgram): void {
    const address = peer.replace(/:\d+$/, "");
    const key = `${address} ${program} ${name}`;
    const before = this.#entries.get(key);
    const lastMillis = this.#clock.monotonicMillis();
    this.#entries.delete(key);
    if (reason === "none") return;
    const firstMillis = before && isRecent(before, lastMillis) ? before.firstMillis : lastMillis;
    this.#entries.set(key, { labels: { program, name, reason, address }, firstMillis, lastMillis });
    const [oldest = ""] = this.#entries.keys();
    if (this.#entries.size > maxKept) this.#entries.delete(oldest);
  }

  /** Notes a failed TLS handshake. @param peer - `host:port` */
  addHandshake(peer: string): void {
    this.addProgram(peer, { program: "", name: "", reason: "tls" });
  }

  collect({ quorate_refused_clients: gauge }: Instruments): void {
    const nowMillis = this.#clock.monotonicMillis();
    gauge.clear();
    for (const entry of this.#entries.values()) {
      const { labels, firstMillis, lastMillis } = entry;
      // Anybody can announce a refusal of the store, whose remedy is drastic.
      const isLasting =
        !["tls", "store"].includes(labels.reason) || lastMillis - firstMillis >= lastingMillis;
      if (isLasting && isRecent(entry, nowMillis)) gauge.with(labels).set(1);
    }
  }
}

function isRecent({ lastMillis }: Entry, nowMillis: number): boolean {
  return nowMillis - lastMillis < keptMillis;
}
