/**
 * Three more jobs for the Prometheus of the judge of alerts to scrape. A label of `accounts` can
 * explode. `billing` is a bystander with a new series in each scrape. `checkout` has pods from its
 * first rollout on.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import { addressOf, operator } from "../hosts.ts";

const address = { host: addressOf(operator), port: 9100 };
export const regions = ["east", "north", "south", "west"];
const usualUsers = 10;
const invoiceKinds = 200;
const checkout = { pods: 10, seriesOfPod: 70, podsPerScrape: 2 };
/** The further logins of the first user in each scrape of an incident. */
const surgeLogins = 150_000;

export class Jobs {
  static readonly scrapeConfigs = ["accounts", "billing", "checkout"].map((job) => ({
    job_name: job,
    metrics_path: `/${job}`,
    static_configs: [{ targets: [`${address.host}:${address.port}`] }],
  }));

  static readonly alerts = (offset: string) => ({
    LoginsSurge: `sum(rate(logins_total[1m]${offset})) > 2000`,
    CartsAreMissing: `count(carts${offset}) < 0.7 * max_over_time(count(carts${offset})[5m:15s])`,
  });

  /** The number of new users in each of the next scrapes of `accounts`. */
  #newUsers: number[] = [];
  /**
   * The scrape of `accounts` in which each user first appeared. Each logs in once for each scrape.
   */
  readonly #users = Array.from({ length: usualUsers }, () => -1_000);
  readonly #scrapes = { accounts: 0, billing: 0 };
  /** The scrape of `accounts` after which its incident begins. */
  #surgeScrape = Infinity;
  /** How many pods of `checkout` have started, and how many will. Only the newest ones run. */
  readonly #pods = { started: 0, wanted: 0 };

  get loginsPerScrape(): number {
    return this.userCount + (this.#surgeScrape < Infinity ? surgeLogins : 0);
  }

  get userCount(): number {
    return this.#users.length;
  }

  get hasExploded(): boolean {
    return this.userCount > usualUsers;
  }

  /** Adds users in each of the next scrapes. */
  explode(usersPerScrape: number, scrapes: number): void {
    this.#newUsers = Array.from({ length: scrapes }, () => usersPerScrape);
  }

  /** Begins an incident of `accounts`, which lasts for the rest of the day. */
  surge(): void {
    this.#surgeScrape = this.#scrapes.accounts - 1;
  }

  /** Replaces the pods of `checkout` in its next scrapes. */
  rollOut(): void {
    this.#pods.wanted += checkout.pods;
  }

  async start(): Promise<void> {
    const server = createServer(({ url }, response) => {
      const lines =
        url === "/accounts"
          ? this.#accounts()
          : url === "/billing"
            ? this.#billing()
            : this.#checkout();
      response.writeHead(200, { "content-type": "text/plain; version=0.0.4" });
      response.end(`${lines.join("\n")}\n`);
    });
    await once(server.listen(address), "listening");
  }

  #accounts(): readonly string[] {
    const scrape = this.#scrapes.accounts++;
    for (let count = this.#newUsers.shift() ?? 0; count > 0; count--) this.#users.push(scrape);
    return [
      "# TYPE logins_total counter",
      ...this.#users.map((first, user) => {
        const region = regions[user % regions.length];
        const surge = user === 0 ? surgeLogins * Math.max(0, scrape - this.#surgeScrape) : 0;
        return `logins_total{region="${region}",user_id="${user}"} ${scrape - first + surge}`;
      }),
      ...regions.map((region) => `sessions{region="${region}"} ${scrape % 7}`),
    ];
  }

  #checkout(): readonly string[] {
    const { pods, seriesOfPod, podsPerScrape } = checkout;
    const started = Math.min(this.#pods.wanted, this.#pods.started + podsPerScrape);
    this.#pods.started = started;
    return Array.from({ length: Math.min(pods, started) * seriesOfPod }, (_, at) => {
      return `carts{pod="${started - Math.floor(at / seriesOfPod)}",shop="${at % seriesOfPod}"} ${at}`;
    });
  }

  #billing(): readonly string[] {
    const scrape = this.#scrapes.billing++;
    return [
      `billing_run{run="${scrape}"} 1`,
      ...Array.from({ length: invoiceKinds }, (_, kind) => {
        return `invoices{kind="${kind}"} ${scrape * kind}`;
      }),
    ];
  }
}
