/**
 * Gathers the facts that the doctor checks. A part that cannot be read is replaced by the error.
 */
import { X509Certificate } from "node:crypto";
import { recentEventMillis } from "@quorate/api";
import { type Client, EtcdError } from "@quorate/client";
import { NodeFileSystem } from "@quorate/platform";
import { type AgentReport, readAgentReports } from "@quorate/registry";
import { failureReason } from "../../io/failure-reason.ts";
import { askAnyEndpoint, callOptionsOf, type RequestOptions } from "../../io/remote-calls.ts";
import { type ClusterFacts, readMemberFacts } from "../../members/member-facts.ts";
import { type AggregatorFacts, readAggregatorFacts } from "./aggregators.ts";
import { type ApplicationFacts, readApplications } from "./applications.ts";
import { type CatalogFacts, readCatalogFacts } from "./catalog.ts";
import { type DeletionFacts, readDeletionFacts } from "./deletions.ts";
import { type ReaderFacts, readReaderFacts } from "./readers.ts";
import { readRuleChanges, type RuleChange } from "./rule-changes.ts";

/** What the doctor examines, and how it connects. */
export interface DoctorOptions extends RequestOptions {
  /** How far back deletions are warnings, and changes of rules are reported. @default an hour */
  readonly sinceMillis?: number;
  /** The data directory of a member on this host, whose disk is then checked. @default none */
  readonly dataDirectory?: string | undefined;
  /** Further URLs at which members serve `/metrics`. @default none */
  readonly metricsUrls?: readonly string[];
  /** The URLs of the aggregator instances. @default those in the store */
  readonly aggregatorUrls?: readonly string[];
  /** The key prefix of the aggregators. @default "quorate-aggregator/" */
  readonly aggregatorPrefix?: string;
  /** The key prefix of the agents. @default "/quorate/" */
  readonly agentPrefix?: string;
}

/** Stands in for a part of the facts that could not be read. */
export interface ReadFailure {
  readonly error: string;
}

/** Everything that the doctor has read about a cluster, as plain data. */
export interface Facts {
  /** The time of the examination, by this host's clock. */
  readonly nowMillis: number;
  readonly cluster: ClusterFacts;
  /**
   * Whether a linearizable read has just succeeded; undefined if the store rejected the request, as
   * for a wrong password.
   */
  readonly hasQuorum: boolean | undefined;
  /** Whether authentication is enabled; undefined if the store does not tell. */
  readonly hasUsers?: boolean | undefined;
  /** The applications; undefined without users, and unless root asks. */
  readonly applications?: readonly ApplicationFacts[] | undefined;
  readonly deletions: readonly DeletionFacts[];
  readonly catalog: CatalogFacts | ReadFailure;
  readonly agents: readonly AgentReport[] | ReadFailure;
  readonly aggregators: AggregatorFacts | ReadFailure;
  readonly ruleChanges: readonly RuleChange[] | ReadFailure;
  readonly readers?: ReaderFacts | ReadFailure;
  readonly localDisk:
    | { readonly path: string; readonly freeBytes: number }
    | ReadFailure
    | undefined;
  /** When the caller's own client certificate expires. */
  readonly ownExpiresAtMillis: number | undefined;
  /** Whether that certificate names root. @default false */
  readonly isRoot?: boolean;
}

/** Reads all facts about a cluster. @throws Only the reason of `options.signal`. */
export async function gatherFacts(client: Client, options: DoctorOptions): Promise<Facts> {
  const {
    now = Date.now,
    sinceMillis = recentEventMillis,
    aggregatorUrls = [],
    dataDirectory,
  } = options;
  const { agentPrefix = "/quorate/" } = options;
  const call = callOptionsOf(options);
  const cluster = await readMemberFacts(client, options, options.metricsUrls);
  // The quorum is tested second, so that connecting and signing in do not count against its time
  // limit.
  const hasQuorum = await testQuorum(client, options);
  const nowMillis = now();
  const store = hasQuorum === false ? undefined : client;
  const read = async <Part>(part: (client: Client) => Promise<Part>): Promise<Part | ReadFailure> =>
    store === undefined ? { error: "the store serves no reads" } : await part(store).catch(unread);
  const [deletions, catalog, agents, aggregators, ruleChanges, localDisk, auth] = await Promise.all(
    [
      readDeletionFacts(store, cluster, sinceMillis, options),
      read(() => readCatalogFacts(client, agentPrefix, call)),
      read(() => readAgentReports(client, agentPrefix, call)),
      aggregatorUrls.length > 0
        ? readAggregatorFacts(client, options)
        : read(() => readAggregatorFacts(client, options)),
      read(() => readRuleChanges(client, nowMillis - sinceMillis, call)),
      dataDirectory === undefined ? undefined : readDisk(dataDirectory).catch(unread),
      store?.auth.authStatus({}, call).catch(() => undefined),
    ],
  );
  const applications =
    auth?.enabled === true
      ? await readApplications(client, call).catch(() => undefined)
      : undefined;
  // Parsing PromQL holds the event loop, which must not count against the time limits of other
  // reads.
  const readers = await read(() => readReaderFacts(client, call));
  options.signal?.throwIfAborted();
  const own = readCertificate(options.tls?.cert);
  return {
    nowMillis,
    cluster,
    hasQuorum,
    hasUsers: auth?.enabled,
    applications,
    deletions,
    catalog,
    agents,
    aggregators,
    ruleChanges,
    readers,
    localDisk,
    ownExpiresAtMillis: own && Date.parse(own.validTo),
    isRoot: /^CN=root$/m.test(own?.subject ?? ""),
  };
}

function unread(error: unknown): ReadFailure {
  return { error: failureReason(error) };
}

/** Tests the quorum with MemberList, the only linearizable read that every user may make. */
async function testQuorum(client: Client, options: RequestOptions): Promise<boolean | undefined> {
  const asked = await askAnyEndpoint(client, options, (call) =>
    client.cluster.memberList({ linearizable: true }, call),
  );
  if ("response" in asked) return true;
  const isAway = asked.errors.every((error) => error instanceof EtcdError && error.isTransient);
  return isAway ? false : undefined;
}

async function readDisk(path: string): Promise<Facts["localDisk"]> {
  return { path, freeBytes: await new NodeFileSystem().freeBytes(path) };
}

function readCertificate(certificate: unknown): X509Certificate | undefined {
  if (typeof certificate !== "string" && !Buffer.isBuffer(certificate)) return undefined;
  try {
    return new X509Certificate(certificate);
  } catch {
    // An invalid certificate has already failed each connection with a better message.
    return undefined;
  }
}
