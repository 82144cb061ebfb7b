/**
 * A process of services and other users of the recipes; `recipes.test.ts` starts it and asks it.
 */
import { connect, type Client } from "@quorate/client";
import { Holders, type HoldersOptions } from "../support/holders.ts";

/** What the process is told, first how to begin and then what to do. */
export type Order =
  | (Omit<HoldersOptions, "connect"> & {
      readonly kind: "start";
      readonly endpoints: readonly string[];
    })
  /** Changes what is registered. */
  | { readonly kind: "change" }
  /** Waits until all is right. */
  | { readonly kind: "look"; readonly withinMillis: number };

/** What it answers to each order: what is wrong, and how long it took. */
export interface Answer {
  readonly wrong: string;
  readonly tookMillis: number;
}

/** Everybody in the process shares these. */
const clientCount = 4;

let holders: Holders | undefined;

async function obey(order: Order): Promise<string> {
  if (order.kind === "start") {
    const { endpoints, ...options } = order;
    const clients = Array.from({ length: clientCount }, () => connect({ endpoints }));
    let next = 0;
    const connectOne = (): Client => clients[next++ % clientCount] ?? connect({ endpoints });
    holders = await Holders.start({ ...options, connect: connectOne });
  } else if (order.kind === "change") await holders?.change();
  else return (await holders?.wrongAfter(order.withinMillis)) ?? "nobody has started";
  return "";
}

process.on("message", (order) => {
  const begin = performance.now();
  // What fails here fails the process, which its parent notices.
  void obey(order as Order).then((wrong) => {
    const answer: Answer = { wrong, tookMillis: Math.round(performance.now() - begin) };
    process.send?.(answer);
  });
});
process.once("disconnect", () => process.exit());
