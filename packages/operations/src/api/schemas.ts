/**
 * The bodies of the HTTP API. Each schema is annotated with the type of its operation, so the
 * compiler notices when the OpenAPI description lacks a field.
 */
import { passCauses } from "@quorate/planner";
import { HttpError } from "@quorate/http";
import { z } from "zod";
import type { DryRunResult } from "../advice/dry-run.ts";
import type { AppliedFile } from "../rules/apply.ts";
import type { CutOverEffect } from "../rules/cut-over-effects.ts";
import type { ChangedRule } from "../rules/diff.ts";
import type { HistoryEntry } from "../rules/history.ts";
import type { NamespaceSummary } from "../rules/namespaces.ts";
import type { Validation } from "../rules/rule-file.ts";
import type { SideEffect } from "../rules/side-effects.ts";
import type { NamespaceVersion } from "../rules/versions.ts";
import type { ErrorBody } from "./errors.ts";

/** The schemas that the OpenAPI description lists as components, by their names there. */
export const components: z.core.$ZodRegistry<{ id: string }> = z.registry();

function named<Schema extends z.ZodType>(id: string, schema: Schema): Schema {
  components.add(schema, { id });
  return schema;
}

/** Checks a body or a query. @throws {@link HttpError} 400 with the first ten problems. */
export function checkRequest<Value>(
  schema: z.ZodType<Value>,
  value: unknown,
  part: "body" | "query",
): Value {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const problems = result.error.issues
    .slice(0, 10)
    .map(({ path, message }) =>
      [...(path.length > 0 ? [path.join(".")] : []), message.slice(0, 200)].join(": "),
    );
  throw new HttpError(400, `Cannot use the ${part}: ${problems.join("; ")}`);
}

const count = z.int().min(0);
const strings = z.array(z.string());
const unixMillis = z.number().describe("Unix time in milliseconds.");
const cutoverMillis = z.number().describe("When the change takes effect, in Unix milliseconds.");
const kind = z.enum(["aggregation", "mapping", "rollup", "budget", "thinning"]);
const op = z.enum(["add", "change", "delete"]);
const namespaceVersion = { namespace: z.string(), version: count, cutoverMillis };
const isWritten = z.boolean().describe("False for a preview, and if there was nothing to change.");

export const ruleFile: z.ZodType<Record<string, unknown>> = named(
  "RuleFile",
  z.record(z.string(), z.unknown()).meta({
    description:
      "A rule file, as `quoratectl rules apply` takes it. It may not name another namespace.",
    examples: [{ rules: [{ match: "http_requests_total", without: ["pod"] }] }],
  }),
);

const problem = named(
  "Problem",
  z.object({
    severity: z
      .enum(["error", "warning"])
      .describe("Only an error keeps the rules from being stored."),
    path: z.string().describe("The place in the file, such as `rules[2].interval`."),
    rule: z.string().exactOptional(),
    message: z.string(),
    isConflict: z.boolean().describe("Whether two rules want the same name.").exactOptional(),
    line: count.exactOptional(),
    column: count.exactOptional(),
  }),
);

export const errorBody: z.ZodType<ErrorBody> = named(
  "Error",
  z.object({
    code: z.string().describe("The kind of error. Each status lists its codes."),
    message: z.string(),
    problems: z.array(problem).exactOptional(),
  }),
);

const plain = z.custom<NonNullable<ChangedRule["fields"][number]["before"]>>();
const changes = z.array(
  named(
    "ChangedRule",
    z.object({
      kind,
      op,
      name: z.string(),
      filter: z.string().describe("The rule's selector."),
      description: z.string().describe("What the rule does, in a few words."),
      fields: z.array(
        z.object({ path: z.string(), before: plain.exactOptional(), after: plain.exactOptional() }),
      ),
    }),
  ),
);

export const namespaceList: z.ZodType<{ namespaces: readonly NamespaceSummary[] }> = named(
  "NamespaceList",
  z.object({
    namespaces: z.array(
      z.object({
        namespace: z.string(),
        version: count,
        aggregationRules: count,
        mappingRules: count,
        rollupRules: count,
        lastUpdatedAtMillis: unixMillis,
        lastUpdatedBy: z.string(),
      }),
    ),
  }),
);

export const storedRules: z.ZodType<
  NamespaceVersion & { rules: Record<string, unknown>; text: string }
> = named(
  "StoredRules",
  z.object({
    ...namespaceVersion,
    rules: ruleFile,
    text: z
      .string()
      .describe("The same rules as a file, with the comments of the file applied last."),
  }),
);

export const validation: z.ZodType<Validation & { isValid: boolean }> = named(
  "Validation",
  z.object({
    isValid: z.boolean().describe("Whether no problem is an error."),
    rules: count.describe("How many rules the file has."),
    problems: z.array(problem),
    ignoredByM3: strings.describe("The parts of the file that only Quorate's aggregator obeys."),
  }),
);

const cutOverEffects = z
  .array(
    z.object({
      kind: z.enum(["replaces-inputs", "restores-inputs", "regroups-results", "changes-interval"]),
      message: z.string(),
      selectors: strings.describe("The selectors of the rules concerned."),
      alerts: strings
        .describe("The alerts concerned, if expressions are given or readers are stored.")
        .exactOptional(),
    }),
  )
  .describe("What queries see at the cut-over.");

const sideEffects = z.array(
  z.object({
    kind: z.enum([
      "ignored-by-m3",
      "stops-default-rules",
      "overlap",
      "keeps-automatic-rule",
      "breaks-readers",
      "unknown",
    ]),
    message: z.string(),
    reader: z.string().describe("The name by which a broken reader can be set aside.").optional(),
  }),
);

export const applied: z.ZodType<AppliedFile> = named(
  "Applied",
  z.object({
    namespace: z.string(),
    version: count.describe(
      "The stored version afterwards. Send it as `ifVersion` with the next change.",
    ),
    cutoverMillis: cutoverMillis.exactOptional(),
    isWritten,
    isNew: z.boolean().describe("Whether the namespace did not exist before."),
    changes,
    kept: strings.describe("Stored rules that stay although the file lacks them."),
    sideEffects,
    cutOverEffects,
  }),
);

export const history: z.ZodType<{ history: readonly HistoryEntry[] }> = named(
  "History",
  z.object({
    history: z.array(
      z.object({
        version: count.nullable(),
        atMillis: unixMillis,
        cutoverMillis,
        author: z.string(),
        reason: z.string(),
        rules: z.array(z.object({ kind, op, name: z.string() })),
      }),
    ),
  }),
);

export const difference: z.ZodType<{ changes: readonly ChangedRule[] }> = named(
  "Difference",
  z.object({ changes }),
);

export const rolledBack: z.ZodType<
  NamespaceVersion & {
    isWritten: boolean;
    changes: readonly ChangedRule[];
    sideEffects: readonly SideEffect[];
    cutOverEffects: readonly CutOverEffect[];
  }
> = named(
  "RolledBack",
  z.object({ ...namespaceVersion, isWritten, changes, sideEffects, cutOverEffects }),
);

/** The body of a dry run. It has no field for a URL or a path, and unknown fields are rejected. */
export interface DryRunBody {
  readonly rules: string | Record<string, unknown>;
  readonly series: string | readonly string[];
  readonly expressions?: readonly { readonly name: string; readonly text: string }[];
  readonly prune?: boolean;
  readonly originals?: "drop" | "send";
  readonly latenessSeconds?: number;
  readonly scrapeIntervalSeconds?: number;
  readonly queryOffsetSeconds?: number;
}

const originals = z.enum(["drop", "send"]);

export const dryRunBody: z.ZodType<DryRunBody> = named(
  "DryRunRequest",
  z.strictObject({
    rules: z.union([ruleFile, z.string()], "expected a rule file, as an object or as text"),
    series: z
      .union([strings, z.string()], "expected a list of series, or a text with one per line")
      .describe(
        "The input series, one per item or line. A copy of `/metrics` works, and gives their types.",
      ),
    expressions: z
      .array(z.strictObject({ name: z.string().max(200), text: z.string() }))
      .max(200)
      .describe(
        "The contents of Grafana dashboards, Prometheus rule files and query logs to check.",
      )
      .exactOptional(),
    prune: z
      .boolean()
      .describe("Whether stored rules that the file lacks count as deleted.")
      .exactOptional(),
    originals: originals
      .describe("The aggregator's `--originals`. Default: this aggregator's, else `send`.")
      .exactOptional(),
    latenessSeconds: z
      .int()
      .min(0)
      .max(86_400)
      .describe("The aggregator's `--lateness`. Default: this aggregator's, else 15.")
      .exactOptional(),
    scrapeIntervalSeconds: z
      .int()
      .min(1)
      .max(3_600)
      .describe(
        "The scrape interval of Grafana's data source, for `$__rate_interval`. Default: 15.",
      )
      .exactOptional(),
    queryOffsetSeconds: z
      .int()
      .min(0)
      .max(86_400)
      .describe("`rule_query_offset` of the Prometheus that evaluates the alerts. Default: 0.")
      .exactOptional(),
  }),
);

const seriesList = named(
  "SeriesList",
  z.object({ count, ids: strings.describe("The first 1,000 series.") }),
);
const expression = z.object({
  file: z.string(),
  line: count,
  place: z.string().describe("The dashboard and panel, or the group and rule."),
  text: z.string(),
  timing: z
    .object({
      pendingMillis: z.number().exactOptional(),
      minIntervalMillis: z.number().exactOptional(),
      rangeMillis: z.number().exactOptional(),
    })
    .exactOptional(),
  rule: z
    .object({
      kind: z.enum(["alert", "record"]),
      name: z.string(),
      queryOffsetMillis: z.number().describe("The `query_offset` of its group.").exactOptional(),
      evaluator: z
        .enum(["grafana", "controller"])
        .describe("Absent for Prometheus.")
        .exactOptional(),
    })
    .describe("The alert or recording rule that has the expression.")
    .exactOptional(),
});
const expressionDelay = expression.omit({ timing: true, rule: true }).extend({
  kind: z.enum(["alert", "record", "panel"]),
  name: z.string().describe("The alert, or the recorded metric.").exactOptional(),
  verdict: z.enum(["holds", "needs-offset", "needs-range", "breaks"]),
  delaySeconds: z.number().describe("How much later than over raw data it follows its inputs."),
  errorPercent: z.number().describe("How far its newest value can be off on steady traffic."),
  queryOffsetSeconds: z.number().describe("The query offset with which it holds.").exactOptional(),
  rangeSeconds: z.number().describe("The range with which it holds.").exactOptional(),
  reasons: strings,
});

export const dryRunResult: z.ZodType<DryRunResult> = named(
  "DryRunResult",
  z.object({
    namespaces: strings,
    series: z.object({
      sampled: count.describe("The distinct input series."),
      before: count.describe("The series that a receiver gets with the stored rules."),
      after: count.describe("The series that a receiver would get after the change."),
      overflowing: count.describe("Outputs that a rule's limit would merge into overflow series."),
      thinned: count.optional().describe("The series that the thinning rule would thin out."),
    }),
    aggregator: z
      .object({
        originals,
        latenessSeconds: z.number(),
        isAssumed: z.boolean(),
        storagePolicies: strings,
      })
      .describe("The settings that the prediction is based on."),
    cutOverEffects,
    queryOffsetSeconds: z
      .number()
      .describe("The `rule_query_offset` that alerts were judged under."),
    vanishing: seriesList,
    appearing: seriesList,
    colliding: seriesList,
    rules: z.array(
      z.object({
        namespace: z.string(),
        kind,
        name: z.string(),
        matches: count.describe("Input series that the rule would match."),
        matched: count.describe("Input series that the rule matches now."),
        makes: count.describe("Output series that the rule would produce."),
      }),
    ),
    withCompanions: strings.describe(
      "The counters whose totals can get companions, and so must be read through sum.",
    ),
    bucketed: strings.describe(
      "Output metrics that count as one series here, but have one per bucket.",
    ),
    warnings: z.array(
      z.object({
        kind: z.enum([
          "passes-through",
          "sums-replicas",
          "sums-quantiles",
          "late-samples",
          "no-expressions",
        ]),
        message: z.string(),
        rule: z.string().exactOptional(),
        metric: z.string().exactOptional(),
        cause: z.enum(passCauses).exactOptional(),
        series: count.exactOptional(),
      }),
    ),
    expressions: z
      .object({
        affected: count.describe("How many expressions read some of the series."),
        broken: z.array(expression.extend({ reasons: strings })),
        starting: z.array(expression).describe("Expressions that would begin to select series."),
        delays: z
          .array(expressionDelay)
          .describe("What the delay of results means for each expression that reads some.")
          .exactOptional(),
        unreadable: z.array(expression.extend({ reason: z.string() })),
      })
      .exactOptional(),
    unchecked: z
      .array(
        z.object({
          kind: z.enum([
            "missing-series",
            "unreadable-file",
            "unreadable-expression",
            "no-expressions",
          ]),
          message: z.string(),
        }),
      )
      .describe("The reasons why the check is incomplete."),
  }),
);
