/**
 * Two more jobs for the Prometheus of the judge of alerts to scrape. A label of `accounts` can explode.
 * `billing` is a bystander with a new series in each scrape.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import { addressOf, operator } from "../hosts.ts";

const address = { host: addressOf(operator), port: 9100 };
export const regions = ["east", "north", "south", "west"];
const usualUsers = 10;
const invoiceKinds = 200;

export class Jobs {
  static readonly scrapeConfigs = ["accounts", "billing"].map((job) => ({
    job_name: job,
    metrics_path: `/${job}`,
    static_configs: [{ targets: [`${address.host}:${address.port}`] }],
  }));

  /** The number of new users in each of the next scrapes of `accounts`. */
  #newUsers: number[] = [];
  /** The scrape of `accounts` in which each user first appeared. Each logs in once for each scrape. */
  readonly #users = Array.from({ length: usualUsers }, () => -1_000);
  readonly #scrapes = { accounts: 0, billing: 0 };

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

  async start(): Promise<void> {
    const server = createServer(({ url }, response) => {
      const lines = url === "/accounts" ? this.#accounts() : this.#billing();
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
        return `logins_total{region="${region}",user_id="${user}"} ${scrape - first}`;
      }),
      ...regions.map((region) => `sessions{region="${region}"} ${scrape % 7}`),
    ];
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
