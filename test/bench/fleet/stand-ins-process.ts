/** A process with the stand-ins of some hosts. Its parent calls {@link commands} by messages. */
import { setTimeout as delay } from "node:timers/promises";
import type { StoreConnection } from "@quorate/client";
import { StandIn } from "./stand-in.ts";

/**
 * How many stand-ins start at a time. More would only wait for this process, and miss their
 * renewals.
 */
const parallel = 5;
const probeMillis = 10_000;

const standIns = new Map<number, StandIn>();
let started = 0;

async function forEach(work: (standIn: StandIn) => Promise<void>): Promise<void> {
  const queue = [...standIns.values()].values();
  const workOff = async (): Promise<void> => {
    for (const standIn of queue) await work(standIn);
  };
  await Promise.all(Array.from({ length: parallel }, workOff));
}

/** A command that names a host of another process does nothing. */
const commands = {
  create: (hosts: number, connections: readonly (readonly [number, StoreConnection])[]) => {
    for (const [host, connection] of connections)
      standIns.set(host, new StandIn(host, hosts, connection));
  },
  start: () =>
    forEach(async (standIn) => {
      await standIn.start();
      await standIn.register();
      started += 1;
      void delay(Math.random() * probeMillis).then(() =>
        setInterval(() => standIn.probe(), probeMillis),
      );
    }),
  started: () => started,
  restart: () =>
    forEach(async (standIn) => {
      await standIn.stop({ isOrderly: true });
      await standIn.start();
    }),
  kill: async (firstHost: number) => {
    const dying = [...standIns].filter(([host]) => host >= firstHost && standIns.delete(host));
    await Promise.all(dying.map(([, standIn]) => standIn.stop({ isOrderly: false })));
  },
  report: (host: number, slot: number, status: "passing" | "critical") =>
    standIns.get(host)?.report(slot, status),
  deploy: (host: number, slot: number) => standIns.get(host)?.deploy(slot),
  areCurrent: (sinceMillis: number) =>
    [...standIns.values()].every((standIn) => standIn.isCurrent(sinceMillis)),
  heard: () => ({
    changes: [...standIns.values()].reduce((sum, { heard }) => sum + heard.changes, 0),
    atMillis: Math.max(...[...standIns.values()].map(({ heard }) => heard.atMillis)),
  }),
  sent: () => [...standIns.values()].reduce((sum, { sent }) => sum + sent, 0),
  /** How many passing instances were shown as critical since the last call. */
  takeWronged: () => {
    const count = [...standIns.values()].reduce((sum, { wronged }) => sum + wronged.size, 0);
    for (const { wronged } of standIns.values()) wronged.clear();
    return count;
  },
};

export type Commands = typeof commands;

// An error ends the process, and its parent with it.
process.on("message", ([id, name, given]: [number, keyof Commands, unknown[]]) => {
  void Promise.resolve(Reflect.apply(commands[name], undefined, given)).then((result: unknown) =>
    process.send?.([id, result]),
  );
});
process.once("disconnect", () => process.exit());
