/** The command `quorate-aggregator`. */
import { startWithSmallHeap, tuneV8 } from "@quorate/platform";

tuneV8(32 * 1024 * 1024);
const onStarted = startWithSmallHeap(8 * 1024 * 1024);
// A static import would be loaded before these settings apply.
const { run } = await import("./service-main.ts");
await run(onStarted);
