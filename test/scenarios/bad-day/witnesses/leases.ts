/** etcd's Go client renews leases at the last moment, or too late. None ends early (L1, L7). */
import { seconds } from "../history.ts";
import { goProgram } from "../prepare.ts";
import { runClient, type Witness } from "./witness.ts";

const ttlMillis = 5_000;

export const leases: Witness = {
  start(day, name) {
    for (const host of day.hosts.clients) {
      runClient(day, { name, host }, [goProgram, "leases", `${ttlMillis}ms`]);
    }
  },
  check(history, name) {
    const entries = history.journal.of<{ lease: string; call: number }>(name, "renewed", "expired");
    return [...Map.groupBy(entries, ({ lease }) => lease).values()].flatMap((life) => {
      const [renewed, last] = life.slice(-2);
      if (renewed === undefined || last?.kind !== "expired") return [];
      const lived = last.at - renewed.call;
      if (lived >= ttlMillis || history.hasRestore({ begin: renewed.call, end: last.at }))
        return [];
      const says = `a lease of ${seconds(ttlMillis)} ended ${seconds(lived)} after its renewal (L1)`;
      return { at: last.at, says, evidence: [renewed, last] };
    });
  },
};
