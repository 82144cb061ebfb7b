import { command, type Group, count, text, texts, toggle, duration, list } from "@quorate/program";
import type { Context } from "../program/context.ts";

const prefix = text({
  placeholder: "PREFIX",
  help: "prefix of the aggregator's keys (default quorate-aggregator/)",
});

const window = duration({
  help: "longest window of the rules (default: taken from the rules in the store)",
});

const dryRun = toggle({ help: "show which shards would move, and when, but change nothing" });

const change = { "dry-run": dryRun, window, prefix };

const instanceForm =
  "An instance is written as ID=URL, such as agg-0=http://10.0.0.7:7206. ID is the name that its\n" +
  "process was started with. Replicas are never in one isolation group: that is the host of the URL,\n" +
  "unless ,group=NAME follows. With ,weight=2 an instance gets twice as many shards.";

/** `quoratectl aggregator`: the instances that aggregate metrics. */
export const aggregatorCommands: Group<Context> = {
  name: "aggregator",
  summary: "instances that aggregate metrics",
  commands: [
    command({
      name: "status",
      summary: "show which instances lead, and whether their results arrive",
      details:
        "Without --url, the store says which instances run. LAG is how long the oldest unsent\n" +
        "results are overdue.",
      examples: [
        ["aggregator status", "all instances that the store knows"],
        ["aggregator status --url http://10.0.0.7:7206 -o json", "the full status of one instance"],
      ],
      flags: {
        url: list({
          help: "URLs of the instances, separated by commas (default: those in the store)",
        }),
        prefix,
      },
      load: async () => (await import("./status.ts")).status,
    }),
    command({
      name: "budgets",
      summary: "show how many series each budget's pools have, and which ones reject new series",
      details:
        'Budgets are written in rule files, and changed with "rules apply". REJECTED counts samples\n' +
        "since the leaders started.",
      examples: [["aggregator budgets", "all pools, the fullest first"]],
      flags: { prefix },
      load: async () => (await import("./budgets.ts")).budgets,
    }),
    command({
      name: "resign",
      summary: "hand the leadership to another replica, such as before a restart",
      details: "Returns once another replica leads.",
      examples: [["aggregator resign --url http://10.0.0.7:7206", "before stopping that instance"]],
      flags: {
        url: text({ placeholder: "URL", help: "URL of the instance" }),
        force: toggle({ help: "deprecated: only a replica that is in sync can take over" }),
        prefix,
      },
      load: async () => (await import("./resign.ts")).resign,
    }),
    {
      name: "placement",
      summary: "assign shards to instances",
      commands: [
        command({
          name: "show",
          summary: "list the instances with their shards, and the pending moves",
          operands: "[VERSION]",
          examples: [
            ["aggregator placement show", "the current placement"],
            ["aggregator placement show 3", "version 3 of the placement"],
          ],
          flags: { prefix },
          load: async () => (await import("./show.ts")).show,
        }),
        command({
          name: "init",
          summary: "spread all shards over instances",
          operands: "INSTANCE...",
          details: `Without a placement, every instance aggregates all series.\n${instanceForm}`,
          examples: [
            [
              "aggregator placement init a=http://10.0.0.7:7206 b=http://10.0.0.8:7206",
              "two replicas",
            ],
          ],
          flags: {
            shards: count({
              placeholder: "COUNT",
              help: "number of shards; cannot be changed later (default 1024)",
            }),
            replicas: count({
              placeholder: "COUNT",
              help: "number of instances that aggregate each shard (default 2)",
            }),
            ...change,
          },
          load: async () => (await import("./change.ts")).init,
        }),
        command({
          name: "add",
          summary: "add instances, which take over shards of the others",
          operands: "INSTANCE...",
          details: `Add as many at once as there are replicas.\n${instanceForm}`,
          examples: [
            [
              "aggregator placement add c=http://10.0.0.9:7206 d=http://10.0.0.10:7206 --dry-run",
              "only show what would move",
            ],
          ],
          flags: change,
          load: async () => (await import("./change.ts")).add,
        }),
        command({
          name: "remove",
          summary: "remove instances, whose shards go to the others",
          operands: "ID...",
          details: "Name all replicas of a shard set. They must run until their shards have moved.",
          examples: [["aggregator placement remove c d", "both replicas"]],
          flags: change,
          load: async () => (await import("./change.ts")).remove,
        }),
        command({
          name: "replace",
          summary: "replace instances by new ones, which take over their shards",
          operands: "ID...",
          details: instanceForm,
          examples: [
            [
              "aggregator placement replace a --with e=http://10.0.0.11:7206",
              "e takes over from a",
            ],
          ],
          flags: {
            with: texts({ placeholder: "INSTANCE", help: "a new instance; repeat it for each ID" }),
            ...change,
          },
          load: async () => (await import("./change.ts")).replace,
        }),
        command({
          name: "upgrade",
          summary: "keep all series of a histogram in one shard, as new placements do",
          examples: [
            ["aggregator placement upgrade", "takes effect at a window boundary, like a move"],
          ],
          flags: change,
          load: async () => (await import("./change.ts")).upgrade,
        }),
        command({
          name: "delete",
          summary: "delete the placement, so that every instance aggregates all series",
          examples: [["aggregator placement delete", "takes effect at once"]],
          flags: { prefix },
          load: async () => (await import("./delete.ts")).deletePlacement,
        }),
      ],
    },
  ],
};
