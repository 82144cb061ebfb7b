/** The routes for stored readers, their conflicts with the rules, and the price of series. */
import {
  addUploads,
  changedRules,
  checkReaders,
  cutOverEffectsOnAlerts,
  describeLoss,
  firstOf,
  forgetReaders,
  forgetUpload,
  foundOf,
  loadReaders,
  numberedName,
  parseExpressions,
  planMend,
  readerNames,
  type ReaderSource,
  readStoredRules,
  reinstateReader,
  setReaderAside,
  type StoredReaders,
  type StoredRules,
} from "@quorate/operations";
import { HttpError, type Route } from "@quorate/http";
import { RuleStore } from "@quorate/rule-store";
import { defaultNamespace } from "@quorate/rules";
import { z } from "zod";
import type { Price, ReadersView } from "../api.ts";
import type { Endpoints } from "./endpoint.ts";
import { mayWrite, userOf } from "./visitor.ts";

const price = z.object({
  amount: z.number().min(0).max(1e6),
  currency: z.string().regex(/^[A-Z]{3}$/),
});
const upload = z.object({
  dashboards: z
    .array(z.object({ name: z.string().max(255), text: z.string() }))
    .min(1)
    .max(200),
});
const forget = z.object({ name: z.string(), kind: z.string().optional() });
/** Without a reason, the reader counts again. */
const setAside = z.object({ name: z.string().min(1), reason: z.string().trim().min(1).nullable() });
const mend = z.object({ namespace: z.string(), version: z.int(), rule: z.string() });

/** The routes of the page "Savings" that need no series. */
export function readerRoutes({ get, post }: Endpoints, now: () => number): readonly Route[] {
  /** The conflicts found last, under a key that identifies their readers and rules. */
  let last: { readonly key: string; readonly found: Found } | undefined;
  return [
    get("/rules/readers", async (visitor): Promise<ReadersView> => {
      const store = new RuleStore(visitor.client);
      const [readers, stored] = await Promise.all([loadReaders(store), readStoredRules(store)]);
      const sources = readers.sources.flatMap(rowsOf);
      const key = JSON.stringify([
        sources,
        readers.setAside,
        readers.timing,
        Array.from(stored, ([name, { version }]) => [name, version]),
      ]);
      if (last?.key !== key) last = { key, found: await compare(stored, readers) };
      const { found } = last;
      const mayChange = await mayWrite(visitor, store.keys.notesPrefix);
      return {
        sources,
        setAside: readers.setAside,
        timing: readers.timing,
        ...found,
        price: await readPrice(store),
        mayChange,
      };
    }),
    post("/rules/readers", upload, async ({ client }, { dashboards }) => {
      const names = new Set<string>();
      const files = dashboards.map(({ name, text }) => {
        const free = numberedName(name, (each) => !names.has(each));
        names.add(free);
        return { name: free, text };
      });
      const found = await parseExpressions(files);
      const notes = [...found.problems.slice(0, 20), ...found.warnings];
      if (found.expressions.every(({ isFragment }) => isFragment))
        throw new HttpError(400, ["Nothing was stored.", ...notes].join("\n"));
      const renamed = await addUploads(client, { ...found, readMillis: now() });
      const clashes = Array.from(
        renamed,
        ([name, free]) =>
          `Another ${name} is stored, so this one is called "${free}". If the other is outdated, forget it.`,
      );
      return [...clashes, ...notes];
    }),
    post("/rules/forget", forget, async ({ client }, { name, kind }) => {
      await (kind === "upload" ? forgetUpload(client, name) : forgetReaders(client, name));
    }),
    post("/rules/set-aside", setAside, async (visitor, { name, reason }) => {
      if (reason === null) return void (await reinstateReader(visitor.client, name));
      const author = (await userOf(visitor))?.name ?? "console";
      await setReaderAside(visitor.client, { name, reason, author, atMillis: now() });
    }),
    post("/rules/mend", mend, async (visitor, { namespace, version, rule }) => {
      const store = new RuleStore(visitor.client);
      const plan = await planMend(store, namespace, { names: [rule], ifVersion: version });
      const changes = changedRules(plan.differences);
      if (changes.length === 0) return { namespace, version, changes, isWritten: false };
      const effects = await cutOverEffectsOnAlerts(store, plan.differences);
      const author = (await userOf(visitor))?.name ?? "console";
      return {
        ...(await plan.apply({ author, nowMillis: now() })),
        changes,
        effects,
        isWritten: true,
      };
    }),
    post("/rules/price", price, async ({ client }, body) => {
      await client.put(priceKey(new RuleStore(client)), JSON.stringify(body));
    }),
  ];
}

function rowsOf({
  kind,
  name,
  readMillis,
  expressions,
  files,
}: ReaderSource): ReadersView["sources"] {
  if (files === undefined) return [{ kind, name, readMillis, expressions: expressions.length }];
  return files.map(([own, millis]) => ({
    kind: "upload",
    name: own,
    readMillis: millis,
    expressions: expressions.filter(({ file }) => file === own).length,
  }));
}

type Found = Pick<ReadersView, "conflicts" | "unchecked">;

async function compare(stored: StoredRules, readers: StoredReaders): Promise<Found> {
  if (readers.sources.length === 0) return { conflicts: [], unchecked: [] };
  const { conflicts, unchecked, thinning } = checkReaders(stored, foundOf(readers).expressions, {
    timing: readers.timing,
  });
  const byRule = new Map<object, Found["conflicts"][number]>();
  for (const each of conflicts) {
    const { losses = [], isPartial = true } = byRule.get(each.rule) ?? {};
    byRule.set(each.rule, {
      namespace: each.namespace,
      version: stored.get(each.namespace)?.version ?? 0,
      rule: each.rule.name,
      isPartial: isPartial && each.loss === "series",
      losses: [...losses, { loss: describeLoss(each), readers: readerNames(each) }],
      mend: each.mend.sentence,
    });
  }
  if (thinning !== undefined) {
    const { name } = thinning.mended;
    byRule.set(thinning, {
      namespace: defaultNamespace,
      version: stored.get(defaultNamespace)?.version ?? 0,
      rule: name,
      isPartial: false,
      losses: [
        { loss: `the rule "${name}" leaves too few samples`, readers: readerNames(thinning) },
      ],
      mend: `Let the rule "${name}" leave out ${firstOf(thinning.exceptions, 3).join(", ")}.`,
    });
  }
  return { unchecked, conflicts: [...byRule.values()] };
}

/** The price lies beside the stored readers, so whoever may change rules may set it. */
function priceKey({ keys }: RuleStore): string {
  return `${keys.notesPrefix}@price`;
}

/** A price of 0, or one that cannot be read, counts as none. */
async function readPrice(store: RuleStore): Promise<Price | undefined> {
  const text = (await store.client.get(priceKey(store)))?.text() ?? "";
  try {
    const stored = price.parse(JSON.parse(text));
    return stored.amount > 0 ? stored : undefined;
  } catch {
    return undefined;
  }
}
