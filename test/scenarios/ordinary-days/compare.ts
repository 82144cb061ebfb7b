/**
 * Judges a day by comparing its plays. It knows what users feel, and none of Quorate's thresholds.
 */

/**
 * How long a dead holder's lock or a dead host's instance has stayed: at least so long, if it is
 * not gone.
 */
export interface Gone {
  readonly seconds: number;
  readonly isGone: boolean;
  readonly ttlSeconds: number;
}

/** What the users of one play have felt. */
export interface Felt {
  /** The percentage that succeeded, of each modest client's reads and of its writes. */
  readonly shares: Readonly<Record<string, number>>;
  /** The host of the client behind each share. */
  readonly hosts: Readonly<Record<string, string>>;
  readonly gone: Readonly<Record<string, Gone>>;
  /** The living locks and instances that were lost. */
  readonly lost: readonly string[];
  /** The hosts of modest clients that the doctor has named. */
  readonly blamed: readonly string[];
  /** Why the play shows less than it should, such as a witness that saw nothing. */
  readonly blind: readonly string[];
}

/** A play is stuck if its members or clients do not get going. */
export type Outcome = Felt | { readonly stuck: string };

/** What counts as clearly worse. So does any loss, and any blame, where the other play has none. */
const margins = { sharePoints: 10, goneFactor: 2, goneSeconds: 10 };
/** What needs no comparison, if also nothing living was lost and nobody was blamed. */
const perfect = { share: 95, goneSeconds: 20 };
/** A client that gets a lower share in both plays does ask more than a member can do. */
const overtaxedShare = 50;

export function isPerfect(outcome: Outcome): boolean {
  if ("stuck" in outcome) return false;
  const { shares, gone, lost, blamed, blind } = outcome;
  return (
    Object.values(shares).every((share) => share >= perfect.share) &&
    Object.values(gone).every(({ seconds, isGone }) => isGone && seconds <= perfect.goneSeconds) &&
    lost.length + blamed.length + blind.length === 0
  );
}

/** The reasons for which a day fails; none if it passes. */
export function compare(subject: Outcome, peers: Readonly<Record<string, Outcome>>): string[] {
  const blind = Object.entries({ "the subject": subject, ...peers }).flatMap(([name, outcome]) => {
    return "stuck" in outcome ? [] : outcome.blind.map((why) => `on ${name}, ${why}`);
  });
  const worse = Object.entries(peers).flatMap(([name, peer]) => {
    if ("stuck" in peer) return [];
    const found = "stuck" in subject ? ["it does not get going"] : findWorse(subject, peer);
    return found.map((what) => `worse than ${name}: ${what}`);
  });
  return [...blind, ...worse];
}

function findWorse(subject: Felt, peer: Felt): string[] {
  const worse: string[] = [];
  for (const [name, share] of Object.entries(subject.shares)) {
    const other = peer.shares[name] ?? 0;
    if (other - share > margins.sharePoints)
      worse.push(`${describeShare(share)} of ${name} succeed, against ${describeShare(other)}`);
  }
  for (const [name, own] of Object.entries(subject.gone)) {
    const other = peer.gone[name];
    if (other?.isGone !== true) continue;
    // A lease that ends within its TTL has only missed renewals before the death.
    const dueSeconds = Math.max(other.seconds, own.ttlSeconds);
    const limit = Math.max(other.seconds * margins.goneFactor, dueSeconds + margins.goneSeconds);
    if (own.seconds > limit)
      worse.push(`the dead ${name} stays ${describeGone(own)}, against ${describeGone(other)}`);
  }
  if (subject.lost.length > 0 && peer.lost.length === 0)
    worse.push(`it loses the living ${subject.lost.join(", ")}`);
  const wronged = subject.blamed.filter((host) => !asksTooMuch(host, subject, peer));
  if (wronged.length > 0 && peer.blamed.length === 0)
    worse.push(`the doctor blames the modest clients on ${wronged.join(", ")}`);
  return worse;
}

function asksTooMuch(host: string, subject: Felt, peer: Felt): boolean {
  return Object.entries(subject.shares).some(([name, share]) => {
    const best = Math.max(share, peer.shares[name] ?? 100);
    return subject.hosts[name] === host && best < overtaxedShare;
  });
}

export function describeShare(share: number): string {
  return `${share.toFixed(0)} %`;
}

export function describeGone({ seconds, isGone }: Gone): string {
  return `${isGone ? "" : "more than "}${seconds.toFixed(0)} s`;
}
