/** How long members take to serve after a fault; true on a machine that has nothing else to do. */
import assert from "node:assert/strict";
import { connect, EtcdError } from "@quorate/client";
import { until } from "../support/deadline.ts";
import type { MemberProcess } from "../support/member-process.ts";

const waitMillis = 60_000;
const attempt = { deadlineMillis: 500 };

/** Checks that each of these members answers writes and linearizable reads within a time (V1). */
export async function assertServes(
  members: readonly MemberProcess[],
  millis: number,
): Promise<void> {
  const begin = performance.now();
  await Promise.all(members.map(untilServed));
  const took = Math.round(performance.now() - begin);
  console.log(`served after ${took} ms`);
  assert.ok(took < millis, `V1: served only after ${took} ms`);
}

async function untilServed({ name, endpoint }: MemberProcess): Promise<void> {
  await using client = connect({ endpoints: [endpoint] });
  const key = `service/${name}`;
  await until(waitMillis, `calls served by ${name}`, () => {
    return Promise.all([client.put(key, "", attempt), client.get(key, attempt)]).catch(
      (error: unknown) => {
        if (error instanceof EtcdError) return undefined;
        throw error;
      },
    );
  });
}
