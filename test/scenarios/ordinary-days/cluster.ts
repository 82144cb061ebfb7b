/** The members and agents of one play, and the means by which troubles and clients reach them. */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { AttachedStrace } from "../../support/strace.ts";
import type { Day } from "../bad-day/day.ts";
import { addressOf, clientUrlOf, operator, peerUrlOf, siteOf } from "../bad-day/hosts.ts";
import { beginMillis } from "../bad-day/journal.ts";
import { backupsOf, configFlagOf, dataOf, initialCluster } from "../bad-day/platform.ts";
import { goProgram } from "../bad-day/prepare.ts";
import type { Program } from "../bad-day/program.ts";
import { type Client, type Members, proxyHost, roles } from "./plan.ts";

export interface Store {
  /** The directory of Quorate's commands. */
  readonly release: string;
  /** The program that takes the place of Quorate's members. */
  readonly etcd?: string;
}

/** What slows a member down, also after its restart. */
export interface Handicap {
  readonly syncMillis?: number;
  readonly cores?: number;
  readonly stallMillis?: number;
  readonly runMillis?: number;
  /** When the first stall begins, on the day's clock. A restart does not shift the later ones. */
  readonly firstStallAt?: number;
}

type User = "witness" | "guest" | "root";

export class Cluster {
  readonly day: Day;
  readonly store: Store;
  readonly #members = new Map<string, Program>();
  readonly #handicaps = new Map<string, Handicap>();
  readonly #isProxied: boolean;
  #byRole: readonly string[] = [];

  constructor(day: Day, store: Store, isProxied: boolean) {
    this.#isProxied = isProxied;
    this.day = day;
    this.store = store;
  }

  /** Starts the members, and returns when they have their users. */
  async begin(): Promise<void> {
    const { day } = this;
    const { members, clients } = day.hosts;
    const describe = (host: string, role: string, more = {}) => {
      const settings = { [role]: { "data-dir": dataOf(day, host), ...more } };
      const names = role === "member" && this.#isProxied ? [addressOf(proxyHost)] : [];
      return [host, { address: addressOf(host), names, roles: [role], settings }] as const;
    };
    const hosts = [
      ...members.map((host) => describe(host, "member", { "backup-dir": backupsOf(day, host) })),
      ...clients.map((host) => describe(host, "agent")),
    ];
    await day.credentials.create({ hosts: Object.fromEntries(hosts) });
    for (const host of members) {
      const command = () => this.#commandOf(host);
      const started = () => this.#slowDown(host);
      // As in the unit. Without it, a restart would compile all code anew.
      const environment = { NODE_COMPILE_CACHE: `${tmpdir()}/compiled-${host}` };
      this.#members.set(host, day.run({ host, name: "member", command, environment, started }));
    }
    if (this.#isProxied) this.#runProxy();
    await Promise.all(members.map((host) => this.#ready(host)));
    await using root = day.connect();
    await day.credentials.enableUsers(root);
    const leader = await day.find("the leader");
    this.#byRole = [leader, ...members.filter((host) => host !== leader)];
    day.journal.note(operator, "roles", { roles, hosts: this.#byRole });
  }

  hostsOf(who: Members): string[] {
    return this.#byRole.filter((_, at) => who === "all members" || who === roles[at]);
  }

  /** Adds to what {@link Cluster.applyHandicaps} does. Of two limits, the lower counts. */
  handicap(who: Members, added: Handicap): void {
    for (const host of this.hostsOf(who)) {
      const present = this.#handicaps.get(host);
      const cores = Math.min(present?.cores ?? Infinity, added.cores ?? Infinity);
      this.#handicaps.set(host, { ...present, ...added, cores });
    }
  }

  applyHandicaps(): void {
    for (const host of this.#byRole) this.#slowDown(host);
  }

  /** Restarts a member as systemd does, and returns when it says that it is ready. */
  async restart(host: string): Promise<void> {
    const member = this.#members.get(host);
    const pid = member?.pid;
    this.day.journal.note(host, "stops");
    await member?.stop("SIGTERM").catch(() => pid !== undefined && process.kill(pid, "SIGKILL"));
    this.day.journal.note(host, "starts");
    member?.start();
    await this.#ready(host);
  }

  /** Starts an agent that has an instance of `web` in its settings. */
  runAgent({ host, knows }: Client): Program {
    const command = [
      ...[`${this.store.release}/quorate-agent`, configFlagOf(this.day, host, "agent")],
      `--endpoints=${this.#endpointsOf(knows, host)}`,
    ];
    const check = { http: "http://127.0.0.1:8080/", interval: "10s", status: "passing" };
    const file = this.day.credentials.file(`cluster/hosts/${host}/services/web.json`);
    writeFileSync(file, JSON.stringify({ service: { name: "web", port: 8080, check } }));
    return this.day.run({ host, name: "agent", command: () => command, environment: {} });
  }

  /** Starts a command of `go/ordinary.go`. */
  runClient(verb: string, { name, host, knows }: Client, part: object, user?: User): Program {
    const command = (): string[] => [goProgram, verb, JSON.stringify(part)];
    return this.day.run({ host, name, command, environment: this.#variablesOf(knows, host, user) });
  }

  /** Writes keys that clients list. */
  async fill(part: object): Promise<void> {
    const variables = Object.entries(this.#variablesOf("the leader", operator, "root"));
    const words = [...variables.map((each) => each.join("=")), goProgram, "fill"];
    await this.day.execute(operator, ["env", ...words, JSON.stringify(part)]);
  }

  /** The proxy has a port for each member, so that a client still knows one member or all. */
  #runProxy(): void {
    const routes = this.day.hosts.members.map((member) => {
      return [proxiedUrlOf(member), clientUrlOf(member)].map((url) => new URL(url).host).join("=");
    });
    const command = (): string[] => [goProgram, "proxy", ...routes];
    this.day.run({ host: proxyHost, name: "tcp-proxy", command, environment: {} });
  }

  /** The operator needs no proxy. */
  #endpointsOf(knows: Members, host: string): string {
    const urlOf = this.#isProxied && host !== operator ? proxiedUrlOf : clientUrlOf;
    return this.hostsOf(knows).map(urlOf).join();
  }

  #variablesOf(knows: Members, host: string, user: User = "witness"): Record<string, string> {
    const { credentials } = this.day;
    return {
      ETCDCTL_ENDPOINTS: this.#endpointsOf(knows, host),
      ETCDCTL_CACERT: credentials.file("client-ca.crt"),
      ETCDCTL_CERT: credentials.file(`${user}.crt`),
      ETCDCTL_KEY: credentials.file(`${user}.key`),
      CONSUL_HTTP_TOKEN: credentials.loginOf("web"),
      GOMAXPROCS: "1",
    };
  }

  async #ready(host: string): Promise<void> {
    const { day } = this;
    await day.until(`/readyz of ${host}`, () => day.fetch(operator, `${clientUrlOf(host)}/readyz`));
    day.journal.note(host, "ready");
  }

  /** Both helpers end with the member's process. */
  #slowDown(host: string): void {
    const pid = this.#members.get(host)?.pid;
    const handicap = this.#handicaps.get(host);
    if (pid === undefined || handicap === undefined) return;
    const {
      syncMillis,
      cores = Infinity,
      stallMillis = 0,
      runMillis = 1,
      firstStallAt = 0,
    } = handicap;
    const fail = (error: unknown): void =>
      this.day.journal.note(host, "unharmed", { error: String(error) });
    if (syncMillis !== undefined) {
      const what = `delay_exit=${1_000 * syncMillis}`;
      AttachedStrace.attach(pid, { call: "fsync,fdatasync", paths: [], when: "1+", what }).catch(
        fail,
      );
    }
    if (cores === Infinity && stallMillis === 0) return;
    const times = [stallMillis, runMillis, firstStallAt].map((millis) => `${millis}ms`);
    const hold = spawn(goProgram, ["hold", `${pid}`, `${Math.min(cores, 1_000)}`, ...times], {
      stdio: "ignore",
      env: { GOMAXPROCS: "1", BAD_DAY_BEGIN: String(beginMillis) },
    });
    hold.once("exit", (code) => code === 0 || fail(`hold ended with ${code}`));
  }

  #commandOf(host: string): string[] {
    const { day, store } = this;
    if (store.etcd === undefined)
      return [`${store.release}/quorate`, configFlagOf(day, host, "member")];
    const folder = day.credentials.file(`cluster/hosts/${host}/member`);
    const client = clientUrlOf(host);
    const peer = peerUrlOf(host);
    return [
      ...[store.etcd, `--name=${host}`, `--data-dir=${dataOf(day, host)}`, initialCluster(day)],
      ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
      ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
      ...[`--cert-file=${folder}/tls.crt`, `--key-file=${folder}/tls.key`],
      ...["--client-cert-auth", `--trusted-ca-file=${folder}/ca.crt`],
      ...[`--peer-cert-file=${folder}/peer.crt`, `--peer-key-file=${folder}/peer.key`],
      ...["--peer-client-cert-auth", `--peer-trusted-ca-file=${folder}/peer-ca.crt`],
    ];
  }
}

function proxiedUrlOf(member: string): string {
  return `https://${addressOf(proxyHost)}:${2400 + Number(siteOf(member))}`;
}
