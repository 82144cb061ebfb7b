/** Queries every member that the operator can reach, before any of them gets an order. */
import { counted } from "@quorate/operations";
import { messageOf } from "@quorate/platform";
import type { Context } from "../program/context.ts";
import { exitCodes, Failure } from "../program/failure.ts";
import { tlsOf } from "../program/tls.ts";
import { choosePlan, type View } from "./choose-plan.ts";
import {
  isRefusal,
  requestPlan,
  silenceMillis,
  SlowFailure,
  type Way,
  wayTo,
} from "./recovery-api.ts";

/** A member's plan, and how to connect to that member. */
export type Offer = View & { readonly way: Way };

/**
 * Requests a plan from all given members, and then from those that did not respond to the best
 * plan's member.
 *
 * @throws {@link Failure} if no member sends a plan.
 */
export function survey(
  { globals, output, signal }: Context,
  ways: readonly Way[],
  wish: Readonly<Record<string, string>>,
): Promise<Offer> {
  const offers: Offer[] = [];
  const errors = new Map<string, unknown>();
  const asked = new Set<string>();
  const ask = async (way: Way, millis: number): Promise<void> => {
    if (asked.has(addressOf(way))) return;
    asked.add(addressOf(way));
    try {
      offers.push({ way, plan: await requestPlan(way, wish, signal, { millis }) });
    } catch (error) {
      signal.throwIfAborted();
      errors.set(addressOf(way), error);
    }
  };
  return output.withProgress(
    () => `Waiting for ${counted(asked.size - offers.length - errors.size, "response")}`,
    async () => {
      await Promise.all(ways.map((way) => ask(way, silenceMillis)));
      if (offers.length === 0) throw failureOf([...errors.values()]);
      const tls = await tlsOf(globals);
      const silentWays = (): readonly Way[] =>
        choosePlan(offers, [])
          .plan.silentUrls.filter((url) => /^https?:/.test(url))
          .map((url) => wayTo(url, tls));
      await Promise.all(silentWays().map((way) => ask(way, silenceMillis / 2)));
      const running = silentWays().filter((way) => isRefusal(errors.get(addressOf(way))));
      // The operator may know a silent member by another address than its peers do.
      if (silentWays().length > 0)
        running.push(...ways.filter((way) => errors.get(addressOf(way)) instanceof SlowFailure));
      return choosePlan(offers, [...new Set(running.map(addressOf))]);
    },
  );
}

function addressOf({ socketPath, origin }: Way): string {
  return socketPath ?? origin;
}

function failureOf(errors: readonly unknown[]): Failure {
  const advice = "Start a member, even with an empty disk, and run this again.";
  const isDown = errors.every(
    (each) => each instanceof Failure && each.exitCode === exitCodes.badConnection,
  );
  const isSlow = errors.some((each) => each instanceof SlowFailure);
  return new Failure(
    isDown ? "badConnection" : "serverError",
    [...errors.map(messageOf), ...(isDown && !isSlow ? [advice] : [])].join("\n"),
  );
}
