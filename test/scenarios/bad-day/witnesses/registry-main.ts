/** Registers an instance for each TTL in its arguments, and records which of them others find. */
import { setTimeout as pause } from "node:timers/promises";
import { Registry } from "@quorate/recipes";
import { connectAsEtcdctl, record } from "./own-client.ts";

const owner = new Registry(connectAsEtcdctl());
const reader = new Registry(connectAsEtcdctl());
await Promise.all(process.argv.slice(2).map(register));

const watch = reader.watch("api");
void look();
for await (const event of watch) record("told", { event: event.kind });

/** Only the first registration may fail. From then on the recipe has to keep it up. */
async function register(id: string): Promise<void> {
  const instance = { service: "api", id, address: "api:80" };
  await owner.register(instance, { ttlSeconds: Number(id) }).catch((error: unknown) => {
    record("failed", { error: String(error) });
    return pause(500).then(() => register(id));
  });
}

/** An instance counts if a read and the watch both have it. */
async function look(): Promise<never> {
  for (; ; await pause(500)) {
    await reader.resolve("api").then(
      ({ instances }) => {
        const watched = [...watch.instances.values()].map(({ id }) => id);
        record("sees", { ids: instances.map(({ id }) => id).filter((id) => watched.includes(id)) });
      },
      (error: unknown) => record("failed", { error: String(error) }),
    );
  }
}
