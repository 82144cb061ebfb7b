/** Adds the rules that the scraper and the receiver evaluate to the readers that the user gives. */
import { toFields } from "@quorate/platform";
import { ruleKeyOf, type Sides } from "@quorate/rule-tools";
import { withSetAside } from "../../readers/set-aside.ts";
import { listOf } from "../../series/prometheus-forms.ts";
import { settingsOf } from "../../series/prometheus.ts";
import { publicUrl, type RemoteSource } from "../../series/remote-source.ts";
import { loadedRules } from "../loaded-rules.ts";
import type { FoundExpressions } from "../read-expressions.ts";
import { readReceiver, receiverSight } from "../receivers.ts";

/** All readers that `verify` judges. */
interface AllReaders extends Pick<FoundExpressions, "expressions" | "problems" | "warnings"> {
  /** One sentence for each receiver whose rules were not seen, with what to do. */
  readonly unseen: readonly string[];
  /** The metrics that the receiver's own rules write. */
  readonly written: ReadonlySet<string>;
}

/** @throws {@link OperationError} if a server fails. */
export async function allReadersOf(
  { raw, aggregated }: Record<keyof Sides, RemoteSource>,
  found: FoundExpressions | undefined,
  setAside: readonly string[] = [],
): Promise<AllReaders> {
  const { expressions: given = [], receivers: known = [] } = found ?? {};
  const scraper = await loadedRules(raw, given);
  const store = await readReceiver(aggregated);
  const others = known.filter(({ url }) => url !== publicUrl(aggregated.url));
  const receivers = [...(store.receivers ?? []), ...others];
  const { isComplete, unseen } = await receiverSight(raw, { ...found, receivers, setAside });
  // A trial's spare receiver has no rules. There the scraper's are the ones to be tried.
  const isLive =
    store.expressions.length > 0 ||
    known.some(({ isNamed }) => isNamed) ||
    (await writesTo(raw, aggregated));
  const storeKeys = new Set(store.expressions.map(ruleKeyOf));
  const scraped = scraper.expressions.map((each) =>
    isComplete && isLive && !storeKeys.has(ruleKeyOf(each))
      ? { ...each, isScraperOnly: true }
      : each,
  );
  const expressions = [...given];
  for (const source of [scraped, store.expressions]) {
    const keys = new Set(expressions.filter(({ rule }) => rule).map(ruleKeyOf));
    const loaded = withSetAside(source, setAside);
    expressions.push(...loaded.filter((each) => !keys.has(ruleKeyOf(each))));
  }
  const ofRulers = given.filter(({ file }) => known.some(({ url }) => url === file));
  const written = [...store.expressions, ...ofRulers].flatMap(({ rule }) =>
    rule?.kind === "record" ? rule.name : ["ALERTS", "ALERTS_FOR_STATE"],
  );
  return {
    expressions,
    problems: [
      ...scraper.problems,
      ...(found?.problems ?? []),
      ...(found?.expressions.length === 0 ? ["the given readers have no expression"] : []),
    ],
    warnings: [...scraper.warnings, ...(found?.warnings ?? [])],
    unseen,
    written: new Set(written),
  };
}

async function writesTo(scraper: RemoteSource, store: RemoteSource): Promise<boolean> {
  const writes = listOf((await settingsOf(scraper))["remote_write"]).map(toFields);
  return writes.some(({ url }) => URL.parse(String(url))?.origin === new URL(store.url).origin);
}
