/** Registers an instance for each TTL in its arguments, and records which of them others find. */
import { setTimeout as pause } from "node:timers/promises";
import { Registry } from "@quorate/recipes";
import { connectAsEtcdctl, record } from "./own-client.ts";

const [owner, reader] = [new Registry(connectAsEtcdctl()), new Registry(connectAsEtcdctl())];
for (const id of process.argv.slice(2)) {
  await owner.register({ service: "api", id, address: "api:80" }, { ttlSeconds: Number(id) });
}

const watch = reader.watch("api");
void look();
for await (const event of watch) record("told", { event: event.kind });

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
