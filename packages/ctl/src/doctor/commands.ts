import {
  type Command,
  command,
  duration,
  keyPrefix,
  list,
  parseHttpUrl,
  text,
  toggle,
} from "@quorate/program";
import type { Context } from "../program/context.ts";

const areUrls = (items: readonly string[]): string | undefined =>
  items.every((item) => parseHttpUrl(item)) ? undefined : "expected URLs such as http://HOST:PORT";

/** The flag `--metrics-url`, which `status` has too. */
export const metricsUrls: ReturnType<typeof list> = list(
  { help: "where members serve /metrics, if not at their client URLs" },
  areUrls,
);

/** `quoratectl doctor`. */
export const doctorCommand: Command<Context> = command({
  name: "doctor",
  summary: "say what is wrong with a cluster, and what to do",
  operands: "[FILE]",
  details:
    "It looks at members, disks, clocks, space, certificates, backups, deletions, agents, aggregators\n" +
    "and rules. Only --meant changes anything. It says what it cannot reach or may not read. The exit\n" +
    "code is 1 if it finds a problem, and 2 if no endpoint responds.",
  examples: [
    ["doctor", "look at everything"],
    ["doctor --since 24h", "also yesterday's deletions and changes of rules"],
    ["doctor --data-dir /var/lib/quorate", "on the host of a member that is down"],
    ["doctor --bundle report.json", "also write a file for a bug report"],
  ],
  flags: {
    since: duration({
      default: "1h",
      range: ["1s", "1y"],
      help: "how far back deletions are warnings, and changes of rules are reported",
    }),
    meant: list(
      { help: "note in the store that the deletions in these revisions were meant" },
      (items) =>
        items.every((item) => /^\d{1,15}$/.test(item))
          ? undefined
          : "expected revisions such as 42",
    ),
    "data-dir": text({
      placeholder: "DIR",
      help: "a member's directory on this host, to check its disk",
    }),
    "metrics-url": metricsUrls,
    "aggregator-url": list(
      { help: "URLs of the aggregators or routers (default: those in the store)" },
      areUrls,
    ),
    "aggregator-prefix": keyPrefix({
      aliases: ["prefix"],
      default: "quorate-aggregator/",
      help: "key prefix of the aggregators; --prefix is the same",
    }),
    "agent-prefix": keyPrefix({ default: "/quorate/", help: "key prefix of the agents" }),
    bundle: toggle({
      help: "write versions, settings, status, metrics and findings to FILE (default quorate-bundle.json), without secrets or values",
    }),
  },
  load: async () => (await import("./doctor.ts")).doctor,
});
