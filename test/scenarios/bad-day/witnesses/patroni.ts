/**
 * Patroni runs a PostgreSQL on each host, with synchronous replication. There never are two
 * primaries, no acknowledged row is lost, and no trouble that is shorter than `retry_timeout`
 * demotes a primary.
 */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Day } from "../day.ts";
import { type History, silences } from "../history.ts";
import { addressOf, siteOf } from "../hosts.ts";
import { type Finding } from "../journal.ts";
import { cache } from "../prepare.ts";
import type { Witness } from "./witness.ts";

type Api = "consul" | "etcd3";

/** Longer than every ordinary trouble. */
export const retrySeconds = 40;
const loopSeconds = 4;
const ports = { consul: { sql: 5432, rest: 8008 }, etcd3: { sql: 5433, rest: 8009 } } as const;
const python = "/usr/bin/python3";
const release = "4.1.6";
const installed = join(cache, `patroni-${release}`);

/**
 * A cluster of Patroni that reaches the store through its hosts' agents, or through the members'
 * JSON API.
 */
export function patroni(api: Api): Witness {
  return {
    packages: ["postgresql", "python3-pip", "python3-psycopg2"],
    install() {
      if (existsSync(installed)) return;
      console.log(`Installing Patroni ${release} from PyPI ...`);
      const wanted = [
        `patroni[consul,etcd3]==${release}`,
        "py-consul==1.8.0",
        "python-etcd==0.4.5",
      ];
      execFileSync(python, ["-m", "pip", "install", "--target", installed, ...wanted], {
        stdio: "pipe",
      });
    },
    async start(day, name) {
      // The user `postgres` may have no right to read the checkout.
      const environment = { PYTHONPATH: `${tmpdir()}/${name}` };
      cpSync(installed, environment.PYTHONPATH, { recursive: true, preserveTimestamps: true });
      for (const host of day.hosts.clients) {
        const file = writeSettings(day, api, host);
        // Patroni reaps a stopped PostgreSQL only as the first process of a namespace.
        const own = ["unshare", "--ipc", "--pid", "--mount-proc", "--kill-child"];
        const user = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"];
        const command = [...own, "--wd=/", ...user, python, "-m", "patroni", file];
        day.run({ host, name: `${name}-server`, command: () => command, environment });
        // One after the other, so that the primaries of both clusters are on the first host.
        await day.until(`PostgreSQL on ${host}`, () => ask(day, api, host, "health"));
        const client = [python, join(import.meta.dirname, "patroni-client.py")];
        client.push(addressOf(host), String(ports[api].sql), `${siteOf(host)}000000`);
        day.run({ host, name, command: () => client, environment: {} });
      }
      await findRole(day, api, "sync");
    },
    check(history, name) {
      const rows = history.journal.of(name, "row");
      const audits = history.journal.of(name, "audit");
      const served = history.served(history.hosts.clients);
      return [
        ...findTwoPrimaries(history, name),
        ...findLostRows(history, name),
        ...findNeedlessDemotions(history, name, api),
        ...silences(rows, served, retrySeconds * 1_000, "no row was written"),
        ...silences(audits, served, retrySeconds * 1_000, "the rows were not read"),
      ];
    },
  };
}

/** Waits until one of the hosts is the primary, or its synchronous standby, and returns it. */
export function findRole(
  day: Day,
  api: Api,
  role: "primary" | "sync",
  hosts = day.hosts.clients,
): Promise<string> {
  return day.until(`the role ${role} of Patroni on ${api}`, () => {
    return Promise.any(hosts.map((host) => ask(day, api, host, role).then(() => host)));
  });
}

function ask(day: Day, api: Api, host: string, path: string): Promise<string> {
  return day.fetch(host, `http://${addressOf(host)}:${ports[api].rest}/${path}`);
}

/** @returns The file, in a folder of the user `postgres`. */
function writeSettings({ credentials, endpoints }: Day, api: Api, host: string): string {
  const folder = `${tmpdir()}/patroni-${api}-${host}`;
  mkdirSync(folder);
  const [cacert, cert, key] = ["client-ca.crt", "witness.crt", "witness.key"].map((name) => {
    cpSync(credentials.file(name), `${folder}/${name}`);
    return `${folder}/${name}`;
  });
  const [username, password] = credentials.loginOf("witness").split(":");
  const hosts = endpoints.map((url) => new URL(url).host);
  const stores = {
    consul: { host: "127.0.0.1:8500", token: credentials.loginOf("web") },
    etcd3: { hosts, protocol: "https", use_proxies: true, cacert, cert, key, username, password },
  };
  const at = (port: number) => {
    return { listen: `${addressOf(host)}:${port}`, connect_address: `${addressOf(host)}:${port}` };
  };
  const version = Math.max(...readdirSync("/usr/lib/postgresql").map(Number));
  const settings = {
    namespace: "/day/",
    scope: "patroni",
    name: host,
    [api]: stores[api],
    restapi: at(ports[api].rest),
    bootstrap: {
      dcs: {
        loop_wait: loopSeconds,
        retry_timeout: retrySeconds,
        // A primary that is cut off just after a renewal waits for up to three calls before it
        // stops.
        ttl: loopSeconds + 3 * retrySeconds,
        synchronous_mode: true,
        synchronous_mode_strict: true,
        postgresql: { use_pg_rewind: true },
      },
      initdb: ["data-checksums", { locale: "C" }],
    },
    postgresql: {
      ...at(ports[api].sql),
      data_dir: `${folder}/data`,
      pgpass: `${folder}/pgpass`,
      bin_dir: `/usr/lib/postgresql/${version}/bin`,
      authentication: { superuser: { username: "postgres" }, replication: { username: "standby" } },
      pg_hba: ["host all all all trust", "host replication all all trust"],
      parameters: { shared_buffers: "16MB", unix_socket_directories: folder },
      basebackup: { checkpoint: "fast" },
    },
  };
  writeFileSync(`${folder}/patroni.yaml`, JSON.stringify(settings));
  execFileSync("chown", ["-R", "postgres:", folder]);
  return `${folder}/patroni.yaml`;
}

function findTwoPrimaries({ journal }: History, name: string): Finding[] {
  const samples = journal.of<{ since: number }>(name, "primary");
  const terms = [...Map.groupBy(samples, ({ host, since }) => `${host} ${since}`).values()];
  const lasts = terms.flatMap((term) => term.at(-1) ?? []);
  return lasts.flatMap((one) => {
    return lasts
      .filter(({ host, since }) => host !== one.host && since >= one.since && since < one.at)
      .map((other) => {
        const says = `${one.host} is still a primary after ${other.host} has become one`;
        return { at: other.since, says, evidence: [one, other] };
      });
  });
}

function findLostRows({ journal }: History, name: string): Finding[] {
  const audits = journal.of<{ call: number; runs: [number, number][] }>(name, "audit");
  return journal.of<{ number: number }>(name, "row").flatMap((row) => {
    const has = ([first, last]: [number, number]) => first <= row.number && row.number <= last;
    const audit = audits.find(({ call, runs }) => call > row.at && !runs.some(has));
    if (audit === undefined) return [];
    const says = `the acknowledged row ${row.number} is lost on ${audit.host}`;
    return { at: audit.at, says, evidence: [row, audit] };
  });
}

function findNeedlessDemotions(history: History, name: string, api: Api): Finding[] {
  const { members } = history.hosts;
  return history.journal.of(name, "demoted").flatMap((entry) => {
    const isExcused = history
      .spans(
        (state) =>
          state(entry.host).some((how) => api === "consul" || how === "cut off") ||
          members.filter((host) => state(host).length > 0).length > members.length / 2,
      )
      .filter(({ begin, end }) => end - begin >= retrySeconds * 1_000)
      .some(({ begin, end }) => begin < entry.at && entry.at < end + retrySeconds * 1_000);
    const says = `the primary on ${entry.host} was stopped without a trouble of ${retrySeconds} s`;
    return isExcused ? [] : { at: entry.at, says, evidence: [entry] };
  });
}
