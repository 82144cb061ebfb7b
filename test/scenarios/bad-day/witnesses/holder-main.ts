/**
 * Holders on Quorate's own client and recipes, as a program with etcdctl's variables.
 *
 *   leases                     holds leases all day, each on a client of its own
 *   lock|elect NAME SECONDS    takes turns of that length
 */
import { setTimeout as pause } from "node:timers/promises";
import { type Client, EtcdError } from "@quorate/client";
import { Election, Mutex, openSession, RecipeError, type Session } from "@quorate/recipes";
import { now } from "../journal.ts";
import { connectAsEtcdctl, record } from "./own-client.ts";

const ttlSeconds = 10;
/** A lease is renewed after a third of its TTL, and given up 5 % before its end. */
const triedMillis = Math.round(ttlSeconds * 1_000 * (0.95 - 1 / 3));
const paceMillis = 250;

const [verb, name = "", turnSeconds] = process.argv.slice(2);
if (verb === "leases") {
  // One after the other, so that a trouble finds them at different points of their TTL.
  for (let count = 0; count < 4; count += 1, await pause(800)) void repeat(hold);
} else await repeat(takeTurn);

async function hold(session: Session): Promise<void> {
  record("holds", { lease: session.leaseId.toString(16) });
  while (session.isAlive()) await pause(paceMillis);
}

async function takeTurn(session: Session): Promise<void> {
  const ownership = await (verb === "lock"
    ? new Mutex(name).lock(session)
    : new Election(session.client, name).campaign(session, "recipes"));
  const end = now() + Number(turnSeconds) * 1_000;
  for (let at = now(); at < end && ownership.isHeld(); at = now()) {
    record("owns", { at, token: ownership.token });
    await pause(paceMillis);
  }
}

/** Does the work with one session after the other. */
async function repeat(work: (session: Session) => Promise<void>): Promise<never> {
  const client = connectAsEtcdctl();
  for (; ; await pause(paceMillis)) {
    await inSession(client, work).catch((error: unknown) => {
      if (!(error instanceof EtcdError || error instanceof RecipeError)) throw error;
      record("failed", { error: error.message });
    });
  }
}

async function inSession(client: Client, work: (session: Session) => Promise<void>): Promise<void> {
  await using session = await openSession(client, { ttlSeconds });
  const onLost = (): void =>
    record("gave-up", { triedMillis, reason: String(session.lost.reason) });
  session.lost.addEventListener("abort", onLost);
  await work(session).finally(() => session.lost.removeEventListener("abort", onLost));
}
