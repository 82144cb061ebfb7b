/** Carries out the troubles of a plan. They overlap freely. */
import type { Wish } from "@quorate/member";
import type { SeededRandom } from "../../support/sim/index.ts";
import { dataDirectory, namesIn } from "./copies.ts";
import type { Trouble } from "./draw-disasters.ts";
import type { Host } from "./host.ts";
import type { Operator } from "./operator.ts";
import type { Site } from "./site.ts";

interface Strike {
  readonly site: Site;
  readonly operator: Operator;
  readonly hosts: readonly Host[];
  readonly random: SeededRandom;
  /** Resolves when the trouble is to end. */
  readonly over: Promise<unknown>;
}

/** Plays all troubles. @returns Resolves when the last one has ended */
export function playTroubles(site: Site, operator: Operator): Promise<unknown> {
  const healing = site.wait(site.plan.faultyMillis);
  const played = site.disasters.troubles.map(async (trouble, at) => {
    const { kind, atMillis, lastMillis, places } = trouble;
    const random = site.random.split(`trouble ${at}`);
    const hosts = site.hosts.filter((_, place) => places.includes(place));
    const over = Promise.race([site.wait(atMillis + lastMillis), healing]);
    const strike = { site, operator, hosts, random, over };
    // Images and backups are from an earlier time.
    const ageMillis = random.nextInt(atMillis - 5_000);
    await site.wait(atMillis - ageMillis);
    operator.fetchBackup(random.pick(site.hosts));
    const play = kind === "old-images" ? takeImages(strike) : () => strikes[kind](strike);
    await site.wait(ageMillis);
    site.story.tell(`TROUBLE ${kind} ${hosts.map(({ name }) => name).join(" ")}`);
    site.coverage.fault(kind);
    await play();
  });
  return Promise.all([healing, ...played]);
}

const strikes: Record<Exclude<Trouble["kind"], "old-images">, (strike: Strike) => Promise<void>> = {
  "lost-disks": async ({ site, hosts, random, over }) => {
    const starts = hosts.map((host) => host.stop("power"));
    const hasBackups = random.chance(0.3);
    site.judge.destroy(hosts, () => {
      for (const { data, backups } of hosts)
        for (const each of hasBackups ? [data, backups] : [data]) each.wipe();
    });
    if (random.chance(0.3)) await over;
    for (const start of starts) start();
  },

  "unmounted-volumes": async ({ site, hosts, random, over }) => {
    const hasBackups = random.chance(0.3);
    const mounted = hosts.filter((host) => !host.isUnmounted && !host.isBeingRestored);
    const mounts = mounted.map((host) => {
      const start = host.stop("kill");
      const disks = hasBackups ? [host.data, host.backups] : [host.data];
      const images = disks.map((each) => [each, each.image()] as const);
      const volume = host.shelve(hasBackups);
      host.isUnmounted = true;
      for (const each of disks) each.wipe();
      start();
      return () => {
        const startAgain = host.stop("kill");
        host.shelf.delete(volume);
        host.shelve(hasBackups);
        host.isUnmounted = false;
        for (const [each, image] of images) each.restore(image);
        startAgain();
      };
    });
    await over;
    for (const mount of mounts) mount();
    site.judge.changedDisks();
  },

  "restore-by-hand": async ({ site, operator, hosts, random, over }) => {
    if (operator.files.length === 0 || site.hosts.some((host) => host.isBeingRestored)) return;
    const file = random.pick(operator.files);
    const way = random.pick(["one", "one", "all", "each its own"]);
    const restored = way === "one" ? hosts.slice(0, 1) : site.hosts;
    const others = site.hosts.filter((host) => !restored.includes(host) && random.chance(0.8));
    const starts = restored.map((host) => host.stop("kill"));
    const returns = others.map((host) => host.stop("kill"));
    const flags = { bump: 1_000_000_000 };
    site.judge.restoredByHand();
    site.judge.destroy(restored, () => {
      for (const { data } of restored) data.wipe();
    });
    await Promise.all(
      restored.map(async (host) => {
        const { stops } = host;
        host.isBeingRestored = true;
        await operator
          .restore(host, way === "all" ? restored : [host], file, flags)
          .catch((error: unknown) => {
            if (host.stops === stops) throw error;
            // Another trouble has broken it off, and the operator clears the directory.
            if (namesIn(host.data, dataDirectory).includes("restoring"))
              site.judge.destroy([host], () => host.data.wipe());
          });
        host.isBeingRestored = false;
      }),
    );
    for (const start of starts) start();
    await over;
    for (const start of returns) start();
  },

  partition: async ({ site, hosts, over }) => {
    const heal = site.partition(hosts.length === site.hosts.length ? hosts.slice(1) : hosts);
    await over;
    site.story.tell("a partition ends");
    heal();
  },

  outage: async ({ hosts, random, over }) => {
    const starts = hosts.map((host) => host.stop(random.pick(["kill", "power"])));
    await over;
    for (const start of starts) start();
  },

  /** Strikes at one of the steps by which a host builds, installs or moves aside data. */
  "crash-in-recovery": async (strike) => {
    const { site, hosts, random } = strike;
    const steps = ["rename", "sync-directory", "make-directory", "remove-directory"];
    // The last steps are few among many, so they are also aimed at.
    const subject = random.pick(["", "", "/new/member/generation", "/ready"]);
    for (const host of site.hosts) {
      const disarm = host.disk.arm({
        matches: ({ kind, path }) => {
          const isOrdered = host.process?.recovery.standby?.reason === "recovering";
          return (
            steps.includes(kind) &&
            path.includes(subject) &&
            (isOrdered || (kind === "rename" && path === "/data/member"))
          );
        },
        countdown: subject === "" ? random.nextInt(random.pick([2, 40, 80])) : 0,
        strike: () => {
          site.coverage.sometimes("disasters: a host crashed inside a recovery", true);
          host.restart(random.pick(["kill", "power"]));
          return undefined;
        },
      });
      site.scheduler.schedule(Math.max(0, site.plan.faultyMillis - site.nowMillis), disarm);
    }
    // The majority is down, so that there is something to recover.
    const [survivor = random.pick(site.hosts)] = hosts;
    const others = site.hosts.filter((host) => host !== survivor);
    if (random.chance(0.5)) {
      // The survivor has a write in its log, and never learns that it is committed.
      await Promise.race([site.judge.nextAcknowledgement(), site.wait(1_000)]);
      survivor.restart("kill");
    }
    const outage = strikes.outage({ ...strike, hosts: others });
    await site.wait(3_000);
    await Promise.all([outage, strikes.recover({ ...strike, hosts: [survivor] })]);
  },

  recover: async ({ site, operator, hosts, random }) => {
    const host = random.pick(hosts);
    const source = random.pick([
      "best",
      "best",
      "best",
      "best",
      "member",
      "upload",
      "empty",
    ] as const);
    if (source === "upload" && operator.files.length === 0) return;
    const wish: Wish =
      source === "member" ? { source, name: random.pick(site.hosts).name } : { source };
    const file = source === "upload" ? random.pick(operator.files) : undefined;
    const pauseMillis = random.pick([0, 0, 2_000]);
    const chosen = await operator.survey(random.chance(0.5) ? site.hosts : [host], wish);
    await site.wait(pauseMillis);
    if (chosen !== undefined) await operator.confirm(chosen.host, wish, chosen.plan, file);
  },
};

/** Takes images of disks. @returns Puts them back */
function takeImages({ site, hosts: all, random, over }: Strike): () => Promise<void> {
  const hosts = all.filter(({ isBeingRestored }) => !isBeingRestored);
  const hasBackups = random.chance(0.5);
  const disks = hosts.flatMap(({ data, backups }) => (hasBackups ? [data, backups] : [data]));
  const images = disks.map((each) => [each, each.image()] as const);
  return async () => {
    const others = site.hosts.filter((host) => !hosts.includes(host) && random.chance(0.5));
    const starts = hosts.map((host) => host.stop("power"));
    const returns = others.map((host) => host.stop("kill"));
    site.judge.rolledBack();
    site.judge.destroy(hosts, () => {
      for (const [each, image] of images) each.restore(image);
    });
    for (const start of starts) start();
    await over;
    for (const start of returns) start();
  };
}
