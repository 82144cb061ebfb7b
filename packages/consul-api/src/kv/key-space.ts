import { sleep } from "@quorate/platform";
import type { Catalog, LocalNode } from "@quorate/registry";
import { KeyReads } from "./key-reads.ts";
import { KeyRights } from "./key-rights.ts";
import { KvRows } from "./kv-rows.ts";
import { KvTransactions } from "./kv-transaction.ts";
import { SessionSweeper } from "./session-sweeper.ts";
import { Sessions } from "./sessions.ts";

/** Consul's keys, sessions and locks, as one agent serves them. */
export class KeySpace {
  readonly sessions: Sessions;
  readonly sweeper: SessionSweeper;
  readonly reads: KeyReads;
  readonly transactions: KvTransactions;
  readonly #catalog: Catalog;
  readonly #rights: KeyRights;
  readonly #closed = new AbortController();

  /**
   * @param root - The prefix of the rows.
   * @param onReload - Results that were kept may be wrong now.
   */
  constructor({ catalog, name: node, deputy }: LocalNode, root: string, onReload: () => void) {
    const rows = new KvRows(root);
    const rights = new KeyRights(catalog.client, rows);
    const sessions = new Sessions({
      rows,
      catalog,
      node,
      closed: this.#closed.signal,
      onReload: () => this.sweeper.scanSoon(),
      onChange: (previous, next) => this.sweeper.noteSession(previous, next),
    });
    // The store may have been restored, and then a revision number can be reused for other content.
    catalog.listen({
      onRows: ({ isReload }) => {
        if (!isReload) return;
        this.reads.clear();
        onReload();
      },
    });
    this.#catalog = catalog;
    this.#rights = rights;
    this.sessions = sessions;
    this.sweeper = new SessionSweeper({ node, catalog, deputy, rows, sessions, rights });
    this.reads = new KeyReads(catalog, rows, sessions, rights);
    this.transactions = new KvTransactions(rows, sessions, rights);
  }

  /** Resolves when it can serve, or is closed. */
  async start(): Promise<void> {
    const { signal } = this.#closed;
    const check = (): Promise<boolean> =>
      this.#rights.check().then(
        () => true,
        () => false,
      );
    while (!(await check()) && (await sleep(this.#catalog.client.runtime.timers, 500, signal)));
    void this.sweeper.keepSweeping(signal);
  }

  close(): void {
    this.#closed.abort();
  }
}
