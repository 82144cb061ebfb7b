/** What each endpoint of the HTTP API accepts, does and returns. */
import { type Call, HttpError } from "@quorate/http";
import { parseFields } from "@quorate/platform";
import { inSlice, maxYamlBytes, readDocument, type RuleStore } from "@quorate/rule-store";
import { definitionsOf, formatRules } from "@quorate/rules";
import { z } from "zod";
import { applyFile } from "../rules/apply.ts";
import { changedRules, diffVersions } from "../rules/diff.ts";
import type { ChangeRequest } from "../rules/cutover.ts";
import { cutOverEffectsOnAlerts } from "../rules/broken-readers.ts";
import { findNamespace, listNamespaces, readStoredRules } from "../rules/namespaces.ts";
import { planRollback, rollBack } from "../rules/rollback.ts";
import { ruleHistory } from "../rules/history.ts";
import { ruleText } from "../rules/rule-text.ts";
import { validationOf } from "../rules/rule-file.ts";
import { versionOf } from "../rules/versions.ts";
import { withAutomaticRules } from "../rules/automatic-rules.ts";
import { checkCutover } from "../rules/cutover.ts";
import {
  type CheckedRuleFile,
  readNamespaceRules,
  validateFiles,
  validFileOf,
} from "../rules/rule-file.ts";
import type { SideEffect } from "../rules/side-effects.ts";
import { instantForms, parseInstant } from "../text/instant.ts";
import { dryRunLimits, type DryRunner } from "./dry-runner.ts";
import type { EndpointId } from "./endpoints.ts";
import * as schemas from "./schemas.ts";

/** An authenticated request. */
interface ApiCall extends Call {
  /** The rules, through a client that acts as the caller. */
  readonly store: RuleStore;
  /** The namespace in the path; empty if the path has none. */
  readonly namespace: string;
  readonly author: string;
  readonly dryRunner: DryRunner;
}

/** An endpoint's part of the OpenAPI description. */
interface Contract<Query, Result> {
  readonly summary: string;
  readonly description?: string;
  readonly query: z.ZodType<Query>;
  readonly body?: z.ZodType;
  readonly result: z.ZodType<Result>;
  /** The error statuses of this endpoint, beside those that every endpoint has. */
  readonly errors: readonly (404 | 409 | 413 | 429)[];
}

export interface Handler extends Contract<unknown, unknown> {
  run(call: ApiCall): Promise<unknown>;
}

const maxJsonBytes = 2 * 1024 * 1024;
const maxNameLength = 200;
const fileLimits = `The file may have ${maxYamlBytes / 1024} KiB as YAML, or ${maxJsonBytes / 2 ** 20} MiB as JSON.`;

const noQuery = z.strictObject({});
const version = (min: number) =>
  z
    .string("expected a version")
    .regex(/^\d{1,15}$/, "expected a version")
    .transform(Number)
    .pipe(z.int().min(min));
const flag = z.stringbool({ truthy: ["true"], falsy: ["false"] });
const changeQuery = z.strictObject({
  ifVersion: version(0)
    .describe("Fail with 409 unless the namespace is at this version; 0 if it must not exist.")
    .optional(),
  preview: flag.describe("Check the change and return it, but write nothing.").optional(),
  reason: z.string().max(1_000).describe("Why the change is made, for the history.").optional(),
  at: z
    .string()
    .refine(
      (text) => (parseInstant(text) ?? Infinity) < Date.UTC(2200, 0),
      `expected ${instantForms}`,
    )
    .describe(
      `When the change takes effect: ${instantForms}. Default: at the first window after a minute.`,
    )
    .optional(),
  scheduled: z
    .enum(["refuse", "replace", "keep"])
    .describe(
      "What to do if a changed rule has a later change already. Default: `replace` if all changes take effect within an hour, else `refuse`.",
    )
    .optional(),
});

export const handlers: Readonly<Record<EndpointId, Handler>> = {
  listNamespaces: handler(
    { summary: "List the namespaces", query: noQuery, result: schemas.namespaceList, errors: [] },
    async ({ store }) => ({ namespaces: await listNamespaces(store) }),
  ),
  getRules: handler(
    {
      summary: "Get the rules of a namespace",
      query: noQuery,
      result: schemas.storedRules,
      errors: [404],
    },
    async ({ store, namespace }) => {
      const stored = await findNamespace(store, namespace);
      if (stored === undefined || stored.ruleSet.tombstoned)
        throw new HttpError(404, `There is no namespace "${namespace}": applying rules creates it`);
      const json = formatRules({ ...definitionsOf(stored.ruleSet), namespace }, { format: "json" });
      return { ...versionOf(stored), rules: parseFields(json), text: ruleText(stored) };
    },
  ),
  validate: handler(
    {
      summary: "Check a rule file by itself",
      description: `The status is 200 for invalid rules too. To check them against the stored rules, apply them with \`preview=true\`. ${fileLimits}`,
      query: noQuery,
      body: schemas.ruleFile,
      result: schemas.validation,
      errors: [413],
    },
    async (call) => {
      const checked = await checkBody(call);
      const isValid = checked.problems.every(({ severity }) => severity !== "error");
      return { isValid, ...validationOf(checked) };
    },
  ),
  dryRun: handler(
    {
      summary: "Predict what a rule file would do to series, dashboards and alerts",
      description:
        "Compares the stored rules with the file, on the series in the body, and writes nothing. " +
        `A server runs one dry run at a time, for at most ${dryRunLimits.seconds} s and with ` +
        `${dryRunLimits.heapMebibytes} MiB of heap. The body may have ${dryRunLimits.bodyMebibytes} MiB.`,
      query: noQuery,
      body: schemas.dryRunBody,
      result: schemas.dryRunResult,
      errors: [409, 413, 429],
    },
    (call) => call.dryRunner.run(call, () => readStoredRules(call.store)),
  ),
  apply: handler(
    {
      summary: "Make the stored rules equal to those of a file",
      description: `Creates the namespace if necessary. Fails with 409 if a stored reader would break; a preview lists those among its side effects. ${fileLimits}`,
      query: changeQuery.extend({
        prune: flag.describe("Delete the stored rules that the file lacks.").optional(),
      }),
      body: schemas.ruleFile,
      result: schemas.applied,
      errors: [409, 413],
    },
    async (call, query) => {
      const { ifVersion, prune = false, preview: isPreview = false } = query;
      const given = validFileOf(call.namespace, await checkBody(call));
      const notes: SideEffect[] = [];
      const [file = given] = await withAutomaticRules(call.store, [given], (message) =>
        notes.push({ kind: "keeps-automatic-rule", message }),
      );
      const applied = await applyFile(call.store, file, {
        ...changeOf(call, query),
        ifVersion,
        prune,
        isPreview,
      });
      return { ...applied, sideEffects: [...notes, ...applied.sideEffects] };
    },
  ),
  history: handler(
    {
      summary: "List the changes of a namespace, newest first",
      query: z.strictObject({
        rule: z.string().describe("List only the changes of the rule with this name.").optional(),
      }),
      result: schemas.history,
      errors: [404],
    },
    async ({ store, namespace }, { rule }) => ({
      history: await ruleHistory(store, namespace, rule),
    }),
  ),
  diff: handler(
    {
      summary: "Compare two versions of a namespace",
      query: z.strictObject({
        from: version(1).describe("The earlier version."),
        to: version(1).describe("The later version. Default: the current one.").optional(),
      }),
      result: schemas.difference,
      errors: [404],
    },
    async ({ store, namespace }, query) => ({
      changes: changedRules(await diffVersions(store, namespace, query)),
    }),
  ),
  rollback: handler(
    {
      summary: "Restore the rules of an earlier version, as a new version",
      query: changeQuery.extend({
        to: version(1).describe("The version to restore. Default: the previous one.").optional(),
      }),
      result: schemas.rolledBack,
      errors: [404, 409, 413],
    },
    async (call, query) => {
      const change = changeOf(call, query);
      const plan = await planRollback(call.store, call.namespace, query);
      const cutOverEffects = await cutOverEffectsOnAlerts(call.store, plan.differences);
      const before = versionOf(plan.present);
      const after = query.preview === true ? before : await rollBack(call.store, plan, change);
      return {
        ...after,
        isWritten: after.version !== before.version,
        changes: changedRules(plan.differences),
        sideEffects: plan.sideEffects,
        cutOverEffects,
      };
    },
  ),
};

/** Joins a contract and its implementation, which gets the checked query. */
function handler<Query, Result>(
  contract: Contract<Query, Result>,
  run: (call: ApiCall, query: Query) => Promise<NoInfer<Result>>,
): Handler {
  return {
    ...contract,
    run: async (call) => {
      const { namespace, query } = call;
      if (namespace.length > maxNameLength || /^\s+$/.test(namespace))
        throw new HttpError(
          400,
          `Expected the name of a namespace, of up to ${maxNameLength} characters`,
        );
      const repeated = [...query.keys()].find((name) => query.getAll(name).length > 1);
      if (repeated !== undefined)
        throw new HttpError(400, `Cannot use the query: it has "${repeated}" twice`);
      return await run(
        call,
        schemas.checkRequest(contract.query, Object.fromEntries(query), "query"),
      );
    },
  };
}

/** Reads and validates the rule file in a request. */
async function checkBody({ request, namespace, store }: ApiCall): Promise<CheckedRuleFile> {
  const body = await readDocument(request, maxJsonBytes);
  const read = await inSlice(store.client, () => readNamespaceRules(namespace, body));
  return await inSlice(store.client, () => validateFiles(read));
}

function changeOf(
  { store, author }: ApiCall,
  { reason, at, scheduled }: z.infer<typeof changeQuery>,
): ChangeRequest {
  const nowMillis = store.client.runtime.clock.wallMillis();
  const atMillis = at === undefined ? undefined : parseInstant(at);
  // Checked here too, so that a preview or a file without changes does not pass with a wrong time.
  checkCutover(store, { nowMillis, atMillis });
  return { author, reason, nowMillis, atMillis, scheduled };
}
