/** Gathers all that the doctor judges. A part that cannot be read has the reason in its place. */
import { X509Certificate } from "node:crypto";
import { type Client, EtcdError } from "@quorate/client";
import { NodeFileSystem } from "@quorate/platform";
import {
  type AggregatorFacts,
  readAggregatorFacts,
  readRuleChanges,
  type RuleChange,
} from "./aggregator-facts.ts";
import { type CatalogFacts, readCatalogFacts } from "./catalog-facts.ts";
import { type DeletionFacts, readDeletionFacts } from "./deletion-facts.ts";
import { type ClusterFacts, readMemberFacts } from "./member-facts.ts";
import { askAny, callOf, type Reach, whyNot } from "./reach.ts";

/** What to look at, and how to reach it. */
export interface DoctorOptions extends Reach {
  /** How far back deletions and changes of rules count. @default an hour */
  readonly sinceMillis?: number;
  /** Of a member on this host. @default none */
  readonly dataDirectory?: string | undefined;
  /** Further places where members serve `/metrics`. @default none */
  readonly metricsUrls?: readonly string[];
  /** @default those in the store */
  readonly aggregatorUrls?: readonly string[];
  /** @default "quorate-aggregator/" */
  readonly aggregatorPrefix?: string;
  /** @default "/quorate/" */
  readonly agentPrefix?: string;
}

/** Why something could not be read. */
export interface Unread {
  readonly error: string;
}

/** All that is known of a cluster, as plain data. */
export interface Facts {
  /** By this host's clock. */
  readonly nowMillis: number;
  readonly cluster: ClusterFacts;
  /** Whether a majority has just confirmed a read; undefined if the store refused it. */
  readonly hasQuorum: boolean | undefined;
  readonly deletions: readonly DeletionFacts[];
  readonly catalog: CatalogFacts | Unread;
  readonly aggregators: AggregatorFacts | Unread;
  readonly ruleChanges: readonly RuleChange[] | Unread;
  readonly localDisk: { readonly path: string; readonly freeBytes: number } | Unread | undefined;
  /** Of the certificate with which this program signs in. */
  readonly ownExpiresAtMillis: number | undefined;
}

/** @throws Only the reason of `options.signal`. */
export async function gatherFacts(client: Client, options: DoctorOptions): Promise<Facts> {
  const { now = Date.now, sinceMillis = 3_600_000, aggregatorUrls = [], dataDirectory } = options;
  const call = callOf(options);
  const cluster = await readMemberFacts(client, options, options.metricsUrls);
  // Only now, so that connecting and logging in do not count against its time.
  const hasQuorum = await askQuorum(client, options);
  const nowMillis = now();
  const store = hasQuorum === false ? undefined : client;
  const read = async <Part>(part: (client: Client) => Promise<Part>): Promise<Part | Unread> =>
    store === undefined ? { error: "the store serves no reads" } : await part(store).catch(unread);
  const [deletions, catalog, aggregators, ruleChanges, localDisk] = await Promise.all([
    readDeletionFacts(store, cluster, sinceMillis, options),
    read(() => readCatalogFacts(client, options.agentPrefix ?? "/quorate/", call)),
    aggregatorUrls.length > 0
      ? readAggregatorFacts(client, options)
      : read(() => readAggregatorFacts(client, options)),
    read(() => readRuleChanges(client, nowMillis - sinceMillis, call)),
    dataDirectory === undefined ? undefined : readDisk(dataDirectory).catch(unread),
  ]);
  options.signal?.throwIfAborted();
  const ownExpiresAtMillis = expiryOf(options.tls?.cert);
  return {
    nowMillis,
    cluster,
    hasQuorum,
    deletions,
    catalog,
    aggregators,
    ruleChanges,
    localDisk,
    ownExpiresAtMillis,
  };
}

function unread(error: unknown): Unread {
  return { error: whyNot(error) };
}

/** The one linearizable read that every user may make. */
async function askQuorum(client: Client, reach: Reach): Promise<boolean | undefined> {
  const asked = await askAny(client, reach, (call) =>
    client.cluster.memberList({ linearizable: true }, call),
  );
  if ("response" in asked) return true;
  const isAway = asked.errors.every((error) => error instanceof EtcdError && error.isTransient);
  return isAway ? false : undefined;
}

async function readDisk(path: string): Promise<Facts["localDisk"]> {
  return { path, freeBytes: await new NodeFileSystem().freeBytes(path) };
}

function expiryOf(certificate: unknown): number | undefined {
  if (typeof certificate !== "string" && !Buffer.isBuffer(certificate)) return undefined;
  try {
    return Date.parse(new X509Certificate(certificate).validTo);
  } catch {
    // Each connection has failed with a better message.
    return undefined;
  }
}
