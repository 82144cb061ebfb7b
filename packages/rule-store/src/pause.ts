import type { Client } from "@quorate/client";
import { sleep } from "@quorate/platform";

/** @deprecated Use `sleep` of `@quorate/platform`. */
export async function pause(client: Client, millis: number, signal?: AbortSignal): Promise<void> {
  await sleep(client.runtime.timers, millis, signal);
}
