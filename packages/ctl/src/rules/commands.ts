import { reachSettings } from "@quorate/http";
import { instantForms, parseInstant } from "@quorate/operations";
import {
  command,
  type Group,
  choice,
  count,
  parsed,
  text,
  texts,
  toggle,
  duration,
  address,
  guardSettings,
  listenTlsSettings,
} from "@quorate/program";
import type { Context } from "../program/context.ts";
import { setAsideFlag } from "./set-aside-flag.ts";
import { receiverFlags, signInFlags } from "./sign-in-flags.ts";

const namespace = text({
  short: "n",
  placeholder: "NAME",
  help: "namespace of the rules (default: the one that the file names, else default)",
});

const environment = text({
  placeholder: "NAME",
  help: "M3 environment that the rules belong to (default default_env)",
});

const file = text({
  short: "f",
  placeholder: "FILE",
  help: "rules in YAML or JSON; - is standard input",
});

const cutover = {
  at: parsed(parseInstant, instantForms, {
    placeholder: "TIME",
    help: "when the change takes effect: a date in UTC, or Unix milliseconds (default: soon)",
  }),
  in: duration({ help: "when the change takes effect, from now" }),
  scheduled: choice(["refuse", "replace", "keep"], {
    placeholder: "WHAT",
    help: "what to do if a rule has a later change already: refuse, replace or keep it",
  }),
  "propagation-delay": duration({
    help: "how long aggregators may take to see the change (default 1m)",
  }),
};

const alerts = texts({
  placeholder: "PATH",
  help: "rule files of Prometheus, to name the alerts that the cut-over disturbs; can be repeated",
});

const ifVersion = count({
  min: 0,
  placeholder: "VERSION",
  help: "change nothing unless the namespace is at this version; 0 if it is new",
});

const change = {
  reason: text({ placeholder: "TEXT", help: "reason for the change, shown in the history" }),
  author: text({
    placeholder: "NAME",
    help: "author of the change, shown in the history (default: your user name)",
  }),
  environment,
};

const ignoreUnreadable = toggle({
  help: "go on if a file of --expressions cannot be opened",
});

const sources = {
  series: texts({
    placeholder: "FILE",
    help: "file with one series per line, or a copy of /metrics; - is standard input",
  }),
  prometheus: text({ placeholder: "URL", help: "read the live series of this Prometheus" }),
  aggregator: text({ placeholder: "URL", help: "read the series that arrive at this aggregator" }),
  "listen-remote-write": text({
    placeholder: "URL",
    help: "listen on this URL for series sent by remote write",
  }),
  match: texts({
    placeholder: "SELECTOR",
    help: 'use only matching series, such as {job="web"}; can be repeated',
  }),
  for: duration({
    range: ["0", "24d"],
    help: "how long to wait for series to arrive; Ctrl-C ends it earlier (default 70s)",
  }),
  limit: count({
    placeholder: "COUNT",
    help: "largest number of series to read (default 60000000)",
  }),
  tenant: text({ placeholder: "NAME", help: "X-Scope-OrgID for --prometheus and --aggregator" }),
  "token-file": text({
    placeholder: "FILE",
    help: "bearer token for --prometheus and --aggregator",
  }),
  ...reachSettings,
};

const grafana = {
  grafana: text({
    placeholder: "URL",
    help: "read the dashboards, library panels and alert rules of this Grafana",
  }),
  "grafana-token-file": text({
    placeholder: "FILE",
    help: "token of a service account with the role Viewer, for --grafana",
  }),
};

const aggregatorSettings = {
  originals: choice(["drop", "send"], {
    placeholder: "WHAT",
    help: "the aggregator's --originals: drop or send (default: ask running aggregators, else send)",
  }),
  lateness: duration({
    help: "the aggregator's --lateness (default: ask running aggregators, else 15s)",
  }),
  prefix: text({
    placeholder: "PREFIX",
    help: "prefix of the aggregator's keys (default quorate-aggregator/)",
  }),
};

const queryOffset = duration({
  range: ["0", "1d"],
  help: "rule_query_offset of the Prometheus that evaluates alerts (default: ask --prometheus, else 0)",
});

/** The percent sign is required, since 0.05 could mean either. */
function parseShare(typed: string): number | undefined {
  return /^\d\d?(?:\.\d+)? ?%$/.test(typed) ? Number.parseFloat(typed) / 100 : undefined;
}

/** `quoratectl rules`: aggregation rules, and M3's mapping and rollup rules. */
export const rulesCommands: Group<Context> = {
  name: "rules",
  summary: "metric rules: which series are aggregated or dropped",
  commands: [
    command({
      name: "list",
      summary: "list namespaces, or the rules of one",
      operands: "[NAMESPACE]",
      examples: [
        ["rules list", "all namespaces"],
        ["rules list web", "the rules of namespace web"],
      ],
      flags: { environment },
      load: async () => (await import("./list.ts")).list,
    }),
    command({
      name: "get",
      summary: "print the rules of a namespace as a file for apply",
      operands: "[NAMESPACE] [RULE...]",
      details: "Comments and order are those of the file that was applied last.",
      examples: [
        ["rules get web > web.yaml", "to change them and apply them again"],
        ["rules get web -o json", "as JSON"],
      ],
      flags: { environment },
      load: async () => (await import("./get.ts")).get,
    }),
    command({
      name: "apply",
      summary: "make stored rules equal to those of a file",
      details:
        "Creates the namespace if there is none. Rules that the file does not name stay, unless\n" +
        "--prune is given.",
      examples: [
        ["rules apply -f web.yaml --dry-run", "only show what would change"],
        ['rules apply -f web.yaml --reason "fewer series"', "store the rules"],
        ["rules apply -f web.yaml --in 2h", "let the change take effect in two hours"],
      ],
      flags: {
        file,
        namespace,
        "dry-run": toggle({ help: "show what would change, and check it, but change nothing" }),
        prune: toggle({ help: "delete rules that the file does not name" }),
        "if-version": ifVersion,
        expressions: alerts,
        prefix: aggregatorSettings.prefix,
        ...cutover,
        ...change,
      },
      load: async () => (await import("./apply.ts")).apply,
    }),
    command({
      name: "diff",
      summary: "show how a file differs from the stored rules, or one version from another",
      examples: [
        ["rules diff -f web.yaml", "what apply would change"],
        ["rules diff -n web --from 3 --to 4", "what version 4 has changed"],
        ["rules diff -f web.yaml --exit-code", "for scripts: code 1 if there is a difference"],
      ],
      flags: {
        file,
        namespace,
        from: count({ placeholder: "VERSION", help: "earlier version to compare: see history" }),
        to: count({
          placeholder: "VERSION",
          help: "later version to compare (default: the current one)",
        }),
        prune: toggle({ help: "treat stored rules that the file lacks as deleted" }),
        "exit-code": toggle({ help: "exit with code 1 if there is a difference" }),
        environment,
      },
      load: async () => (await import("./diff.ts")).diff,
    }),
    command({
      name: "validate",
      summary: "check files without a store",
      operands: "FILE...",
      examples: [["rules validate rules/*.yaml", "before a commit"]],
      flags: {},
      load: async () => (await import("./validate.ts")).validate,
    }),
    command({
      name: "explain",
      summary: "say which rules match a series, which almost do, and what is sent for it",
      operands: "[SERIES...]",
      details:
        'A series is written as name{tag="value"} or as M3\'s id m3+name+tag=value. Without any, they\n' +
        "are read from standard input, one per line.",
      examples: [
        [`rules explain 'http_requests{service="web",pod="a"}'`, "now"],
        ["rules explain m3+cpu+host=a --at 2026-02-01", "at another time"],
        ["rules explain --file web.yaml < series.txt", "by the rules of a file, without a store"],
      ],
      flags: {
        at: parsed(parseInstant, instantForms, {
          placeholder: "TIME",
          help: "use the rules in force at this time: a date in UTC, or Unix milliseconds",
        }),
        in: duration({ help: "use the rules in force after this duration" }),
        file,
        namespace: text({
          short: "n",
          placeholder: "NAME",
          help: "namespace of series that name none (default default)",
        }),
        m3: toggle({ help: "show what M3 would do with the series, instead of the aggregator" }),
        ...aggregatorSettings,
        environment,
      },
      load: async () => (await import("./explain.ts")).explain,
    }),
    command({
      name: "top",
      summary: "show the metrics with the most series, and the labels that cause them",
      details:
        "Without a source, it shows at once what the running aggregators have counted. With one, it\n" +
        "reads the series themselves, and also says what removing labels would save.",
      examples: [
        ["rules top", "the active series of all aggregators, by metric and by their --count-by"],
        ["rules top --prometheus http://127.0.0.1:9090", "the live series of a Prometheus"],
        [
          "rules top --aggregator http://127.0.0.1:7206 -o json",
          "the series that arrive at an aggregator",
        ],
      ],
      flags: {
        ...sources,
        count: count({ placeholder: "COUNT", help: "how many metrics to show (default 20)" }),
        prefix: aggregatorSettings.prefix,
      },
      load: async () => (await import("./top.ts")).top,
    }),
    command({
      name: "explosions",
      summary: "list the labels that explode, or print the rule that is proposed for a metric",
      operands: "[METRIC]",
      examples: [
        ["rules explosions", "what the running aggregators have detected"],
        ["rules explosions http_requests_total > explosion.yaml", "a file for apply"],
      ],
      flags: {
        job: text({ placeholder: "NAME", help: "only the explosions in this job" }),
        prefix: aggregatorSettings.prefix,
      },
      load: async () => (await import("./counts.ts")).explosions,
    }),
    command({
      name: "suggest",
      summary: "print rules that save series and keep what dashboards and alerts need",
      details:
        "Prints a file for apply, ordered by series saved. Its comments say what is left alone, and\n" +
        "why. The stored readers, and the rules that --prometheus has loaded, count as expressions, too.",
      examples: [
        [
          "rules suggest --prometheus http://127.0.0.1:9090 --expressions dashboards > rules.yaml",
          "for the series of a Prometheus",
        ],
        [
          "rules suggest --aggregator http://127.0.0.1:7206 --expressions query.log --unread aggregate",
          "also for metrics that nobody has queried",
        ],
        [
          "rules suggest --prometheus http://127.0.0.1:9090 --expressions dashboards --relabel prometheus",
          "drops to paste into a remote write, with nothing to run",
        ],
        [
          "rules suggest -f rules.yaml --prometheus http://127.0.0.1:9090 --expressions dashboards > next.yaml",
          "the next version of a file",
        ],
      ],
      flags: {
        file: text({
          short: "f",
          placeholder: "FILE",
          help: "the rules in force, or with --relabel the pasted drops: print their next version; uses no store",
        }),
        "exit-code": toggle({
          help: "with --file, exit with code 1 if a reader is broken or a worthwhile saving is open",
        }),
        ...sources,
        expressions: texts({
          placeholder: "PATH",
          help: "dashboards, rule files and query logs whose values must stay; can be repeated",
        }),
        ...grafana,
        ...receiverFlags,
        ...setAsideFlag,
        unread: choice(["keep", "aggregate", "drop"], {
          placeholder: "WHAT",
          help: "metrics that nothing reads: keep (default), aggregate over pods and instances, or drop",
        }),
        relabel: choice(["prometheus", "operator", "vmagent", "alloy"], {
          placeholder: "FOR",
          help: "print only drops, as relabeling for prometheus, its operator, vmagent or alloy; uses no store",
        }),
        keep: texts({
          placeholder: "LABEL",
          help: "label that rules must keep, like job and le; can be repeated",
        }),
        "min-saving": count({
          placeholder: "COUNT",
          help: "fewest series that a rule must save; with --relabel, no minimum unless given (default 10)",
        }),
        interval: duration({ help: "the longest interval of a rule (default 1m)" }),
        "scrape-interval": duration({
          help: "scrape interval set in Grafana's data source; the shortest interval of a rule (default 15s)",
        }),
        "rule-query-offset": queryOffset,
        ...aggregatorSettings,
        "ignore-unreadable": ignoreUnreadable,
        "ignore-stored": toggle({
          help: "do not look at the stored rules and readers, and so need no store",
        }),
        environment,
      },
      load: async () => (await import("./suggest.ts")).suggest,
    }),
    command({
      name: "dry-run",
      summary: "show what a file would do to real series, and to dashboards and alerts",
      details:
        "Compares the stored rules with those of the file, on series from one or more sources:\n" +
        "--series, --prometheus, --aggregator or --listen-remote-write.",
      examples: [
        ["rules dry-run -f web.yaml --series series.txt", "on series from a file"],
        [
          "rules dry-run -f web.yaml --prometheus http://127.0.0.1:9090 --expressions dashboards",
          "on the series of a Prometheus; name the dashboards that would break",
        ],
        [
          "rules dry-run -f web.yaml --listen-remote-write http://127.0.0.1:9201 --for 2m",
          "on series sent to that URL by remote write",
        ],
      ],
      flags: {
        file,
        namespace,
        prune: toggle({ help: "treat stored rules that the file lacks as deleted" }),
        ...sources,
        expressions: texts({
          placeholder: "FOLDER",
          help: "dashboards, alerts, recording rules and query logs to check",
        }),
        ...grafana,
        ...receiverFlags,
        ...setAsideFlag,
        "scrape-interval": duration({
          range: ["1ms", "1h"],
          help: "scrape interval set in Grafana's data source; used for $__rate_interval (default 15s)",
        }),
        "rule-query-offset": queryOffset,
        ...aggregatorSettings,
        "exit-code": toggle({
          help: "exit with code 1 if something would break, or could not be checked",
        }),
        environment,
      },
      load: async () => (await import("./dry-run.ts")).dryRun,
    }),
    command({
      name: "verify",
      summary: "prove that rules save series, and that dashboards and alerts still say the same",
      details:
        "Only reads, and needs no store. The rules that both servers have loaded count as expressions, too.\n" +
        "The exit code is 1 if a rule is harmful, 3 if one is unproved, and 4 if a server\n" +
        "has failed. Credentials without a prefix sign in at --raw.",
      examples: [
        [
          "rules verify --raw http://127.0.0.1:9090 --aggregated http://127.0.0.1:9091 --expressions dashboards",
          "over the last hour",
        ],
      ],
      flags: {
        raw: text({ placeholder: "URL", help: "Prometheus that has the raw data" }),
        aggregated: text({
          placeholder: "URL",
          help: "query API of the store that gets what is left",
        }),
        expressions: texts({
          placeholder: "PATH",
          help: "dashboards, rule files and query logs to run; can be repeated",
        }),
        ...grafana,
        ...setAsideFlag,
        stored: toggle({ help: "also run the stored readers, and skip those that are set aside" }),
        file: text({
          short: "f",
          placeholder: "FILE",
          help: "the rules to prove (default: the metrics whose series differ)",
        }),
        from: parsed(parseInstant, instantForms, {
          placeholder: "TIME",
          help: "oldest data to read: a date in UTC, or Unix milliseconds (default: up to 1h before --to)",
        }),
        to: parsed(parseInstant, instantForms, {
          placeholder: "TIME",
          help: "newest data to read (default: now)",
        }),
        tolerance: parsed(parseShare, "a percentage below 100, such as 5%", {
          default: "5%",
          placeholder: "PERCENT",
          help: "by how much values may differ",
        }),
        delay: duration({
          default: "2m",
          range: ["0", "1d"],
          help: "how far results may trail: the longest interval of a rule plus that of a scrape",
        }),
        "scrape-interval": duration({
          default: "15s",
          range: ["1s", "1h"],
          help: "scrape interval set in Grafana's data source; the step of the queries",
        }),
        rate: count({
          default: "10",
          placeholder: "COUNT",
          help: "most queries a second to each server",
        }),
        tenant: text({ placeholder: "NAME", help: "X-Scope-OrgID for --raw" }),
        "token-file": text({ placeholder: "FILE", help: "bearer token for --raw" }),
        ...signInFlags("aggregated"),
        ...receiverFlags,
        ...reachSettings,
        environment,
      },
      load: async () => (await import("./verify.ts")).verify,
    }),
    {
      name: "readers",
      summary: "keep the dashboards, alerts and queries that rules must not break",
      commands: [
        command({
          name: "refresh",
          summary: "read sources of readers, store them, and show which rules break them",
          details:
            "Made for a timer. A dashboard or file that cannot be read keeps its former readers, and doctor\n" +
            "names it. The exit code is 1 if a whole source cannot be read. Sources that are not named stay\n" +
            "as they are. Credentials are not stored.",
          examples: [
            [
              "rules readers refresh --grafana http://127.0.0.1:3000 --grafana-token-file token",
              "from Grafana",
            ],
            ["rules readers refresh --expressions query.log", "from a query log"],
          ],
          flags: {
            ...grafana,
            ...receiverFlags,
            prometheus: text({
              placeholder: "URL",
              help: "read the rules of this Prometheus, vmalert, or ruler of Mimir or Thanos",
            }),
            tenant: text({ placeholder: "NAME", help: "X-Scope-OrgID for --prometheus" }),
            "token-file": text({ placeholder: "FILE", help: "bearer token for --prometheus" }),
            ...reachSettings,
            expressions: texts({
              placeholder: "PATH",
              help: "dashboards, rule files and query logs; can be repeated",
            }),
            "ignore-unreadable": ignoreUnreadable,
            "scrape-interval": duration({
              range: ["1ms", "1h"],
              help: "store the scrape interval set in Grafana's data source, for the check of changes",
            }),
            "rule-query-offset": duration({
              help: "store Prometheus' rule_query_offset, for the check of changes (default: that of --prometheus)",
            }),
            environment,
          },
          load: async () => (await import("./readers.ts")).refresh,
        }),
        command({
          name: "list",
          summary: "list the stored sources of readers, with their age",
          examples: [["rules readers list", "all sources"]],
          flags: { environment },
          load: async () => (await import("./readers.ts")).list,
        }),
        command({
          name: "set-aside",
          summary: "stop a dashboard, alert or query from preventing rules",
          operands: "READER",
          examples: [
            [
              "rules readers set-aside http://127.0.0.1:3000/d/old --reason unused",
              "a dashboard, by its URL or file",
            ],
            ["rules readers set-aside PodBusy --reason retired", "an alert, by its name"],
            ["rules readers set-aside PodBusy --undo", "let it count again"],
          ],
          flags: {
            reason: text({
              placeholder: "TEXT",
              help: "why the reader does not matter; list shows it",
            }),
            author: text({
              placeholder: "NAME",
              help: "who has decided it (default: your user name)",
            }),
            undo: toggle({ help: "let the reader count again" }),
            environment,
          },
          load: async () => (await import("./readers.ts")).setAside,
        }),
        command({
          name: "forget",
          summary: "delete a stored source of readers",
          operands: "SOURCE",
          examples: [["rules readers forget http://127.0.0.1:3000", "by the name that list shows"]],
          flags: { environment },
          load: async () => (await import("./readers.ts")).forget,
        }),
      ],
    },
    command({
      name: "history",
      summary: "list the changes of a namespace: who, when and why",
      operands: "[NAMESPACE] [RULE]",
      examples: [
        ["rules history web", "all changes"],
        ['rules history web "requests by service"', "the changes of one rule"],
      ],
      flags: { environment },
      load: async () => (await import("./history.ts")).history,
    }),
    command({
      name: "rollback",
      summary: "restore an earlier version of a namespace's rules",
      operands: "[NAMESPACE]",
      details:
        "A rollback is stored as a new version: it has a cut-over, and can be rolled back too.",
      examples: [
        ["rules rollback web", "undo the last change"],
        ["rules rollback web --to 12", "restore version 12: see history"],
      ],
      flags: {
        to: count({
          placeholder: "VERSION",
          help: "version to restore: see history (default: the previous one)",
        }),
        "dry-run": toggle({ help: "show what would change, but change nothing" }),
        "if-version": ifVersion,
        expressions: alerts,
        prefix: aggregatorSettings.prefix,
        ...cutover,
        ...change,
      },
      load: async () => (await import("./rollback.ts")).rollback,
    }),
    command({
      name: "create",
      summary: "create a namespace without rules",
      operands: "NAMESPACE",
      examples: [["rules create web", "optional: apply creates a missing namespace"]],
      flags: change,
      load: async () => (await import("./create.ts")).create,
    }),
    command({
      name: "mend",
      summary: "bring back the labels and metrics that the stored readers need",
      operands: "NAMESPACE [RULE...]",
      details:
        "It changes the stored rules. If they come from a file, as with an aggregator's --rules-file,\n" +
        "make the change that --dry-run shows in that file.",
      examples: [
        ["rules mend default --dry-run", "show the change for all rules"],
        ["rules mend default http_requests_total", "one rule"],
      ],
      flags: {
        "dry-run": toggle({ help: "show the change, and write nothing" }),
        ...cutover,
        ...change,
      },
      load: async () => (await import("./mend.ts")).mend,
    }),
    command({
      name: "delete",
      summary: "delete rules, or a namespace with all of its rules",
      operands: "NAMESPACE [RULE...]",
      examples: [
        ['rules delete web "requests by service"', "one rule"],
        ["rules delete web --all", "the namespace"],
      ],
      flags: {
        all: toggle({ help: "delete the namespace and all of its rules" }),
        expressions: alerts,
        ...cutover,
        ...change,
      },
      load: async () => (await import("./delete.ts")).deleteRules,
    }),
    command({
      name: "import",
      summary: "convert rules of other programs, and print them as a file for apply",
      operands: "FILE",
      details:
        "FILE has stream aggregation of vmagent, recording rules of Prometheus, rules of Adaptive Metrics\n" +
        "or of M3's coordinator, also within resources of Kubernetes. A rule whose results would differ\n" +
        "is left out; a comment in the output and standard error say why.",
      examples: [
        ["rules import stream-aggregation.yaml > rules.yaml", "from vmagent"],
        ["rules import - < prometheus-rules.yaml", "from standard input"],
      ],
      flags: {
        namespace,
        retention: text({
          placeholder: "DURATION",
          help: "deprecated, and has no effect: receivers decide how long results are kept",
        }),
      },
      load: async () => (await import("./import.ts")).importRules,
    }),
    command({
      name: "serve",
      summary: "serve the HTTP APIs for aggregation rules and for M3's rules (R2)",
      details:
        "Aggregation rules are at /api/v1/rules, described by /api/v1/rules/openapi.json; M3's are at /r2/v1.\n" +
        "If the store has users, each request needs the credentials of one of them.",
      examples: [
        ["rules serve --listen 127.0.0.1:9000", "for scripts, and for M3's clients such as m3ctl"],
      ],
      flags: {
        listen: address({ default: "127.0.0.1:9000", help: "where to listen" }),
        "user-header": text({
          placeholder: "NAME",
          help: "header in which a proxy names the author of a change; requests must have it",
        }),
        ...listenTlsSettings,
        ...guardSettings,
        environment,
      },
      load: async () => (await import("./serve.ts")).serve,
    }),
  ],
};
