import { resolve } from "node:path";
import type { RuleStore } from "@quorate/rule-store";
import { loggedPlace } from "@quorate/rule-tools";
import { OperationError } from "../io/operation-error.ts";
import { type ReaderSource, saveReaders } from "../readers/stored-readers.ts";
import { publicUrl, type RemoteSource } from "../series/remote-source.ts";
import { readGrafana } from "./grafana.ts";
import { readRuler } from "./loaded-rules.ts";
import { type FoundExpressions, type MayLack, readExpressions } from "./read-expressions.ts";

/** Where readers come from: Grafana, the API of Prometheus or a ruler, or a file or folder. */
export type ReaderOrigin =
  | {
      readonly kind: "grafana" | "rules";
      readonly server: RemoteSource;
      /** Whether it is a receiver, which may well have no rules. */
      readonly isReceiver?: boolean;
    }
  | { readonly kind: "files"; readonly path: string };

/** The name under which an origin's readers are stored. Each tenant or organization has its own. */
export function originName(origin: ReaderOrigin): string {
  if (origin.kind === "files") return resolve(origin.path);
  const { url, tenant = new URL(url).searchParams.get("orgId") } = origin.server;
  return tenant === null ? publicUrl(url) : `${publicUrl(url)} (${tenant})`;
}

/**
 * Reads an origin and replaces its stored readers. The query logs among files become a source of
 * their own.
 *
 * A dashboard or file that cannot be parsed now, or that may be lacking, keeps the expressions that
 * were stored for it.
 *
 * @param before - The stored sources.
 * @throws {@link OperationError} if a part of the origin cannot be fetched, or it has no PromQL.
 *   What was stored then stays.
 */
export async function refreshReaders(
  store: RuleStore,
  origin: ReaderOrigin,
  before: readonly ReaderSource[],
  nowMillis: number,
  mayLack?: MayLack,
): Promise<readonly ReaderSource[]> {
  const name = originName(origin);
  const { expressions: fresh, receivers = [], ...found } = await read(origin, name, mayLack);
  const problems = [
    ...found.problems,
    ...receivers.flatMap(({ url, problem }) => (problem === undefined ? [] : `${url}: ${problem}`)),
  ];
  const mayBeEmpty = origin.kind !== "files" && origin.isReceiver === true;
  const readFiles = new Set(fresh.flatMap(({ file, isFragment }) => (isFragment ? [] : file)));
  // An empty result more often means a token without permissions than that nobody reads.
  if (readFiles.size === 0 && !mayBeEmpty)
    throw new OperationError(
      "invalid-input",
      [...problems.slice(0, 20), `There is no PromQL in "${name}"`].join("\n"),
    );
  const failed = new Set(problems.map((problem) => problem.replace(/(?::\d+)?: .*/s, "")));
  const kept = before
    .filter((source) => source.name === name)
    .flatMap(({ expressions }) => expressions)
    .filter(({ file, isFragment }) => !isFragment && failed.has(file) && !readFiles.has(file));
  const expressions = [...fresh, ...kept];
  const saved: ReaderSource[] = [];
  for (const kind of [origin.kind, "query-log"] as const) {
    const own = expressions.filter(
      ({ place }) => (origin.kind === "files" && place === loggedPlace) === (kind === "query-log"),
    );
    if (own.length === 0 && !(mayBeEmpty && kind === "rules")) continue;
    const source = { kind, name, readMillis: nowMillis, expressions: own };
    saved.push(await saveReaders(store, { ...source, problems: saved[0] ? [] : problems }));
  }
  return saved;
}

async function read(
  origin: ReaderOrigin,
  name: string,
  mayLack?: MayLack,
): Promise<Omit<FoundExpressions, "warnings">> {
  if (origin.kind === "files") return await readExpressions([name], mayLack);
  if (origin.kind === "grafana") return await readGrafana(origin.server, mayLack);
  return { expressions: await readRuler(origin.server, name), problems: [] };
}
