/**
 * The response types of the routes below `/console/api/`. Timestamps are Unix milliseconds.
 *
 * A key is written as text. `\xNN` stands for a byte that is not part of a visible character, and
 * `\\` for a backslash.
 */
import type {
  AppliedFile,
  DryRunResult,
  ReaderTiming,
  RouterSummary,
  SetAside,
  suggest,
} from "@quorate/operations";
import type { AggregatorStatus } from "@quorate/placement";

/** One page of a long list. */
export interface Page<Item> {
  readonly items: readonly Item[];
  readonly offset: number;
  /** The maximum number of items on a page. */
  readonly size: number;
  /** The number of items on all pages. */
  readonly total: number;
}

/** The state of an instance or a check. */
export type Health = "passing" | "warning" | "critical" | "maintenance";

/** How many instances are in each state. */
export type HealthCounts = Readonly<Record<Health, number>>;

/** A page of the catalog. */
export interface CatalogPage<Item> extends Page<Item>, CatalogState {
  /** Counts of all instances, regardless of the search. */
  readonly counts: HealthCounts;
}

/** How fresh and how complete a catalog is. */
export interface CatalogState {
  /** How long ago a quorum last confirmed the catalog. */
  readonly ageMillis: number;
  /** A prefix with instances that the user may not read. */
  readonly leftOut: string | undefined;
}

/**
 * The services of a large catalog, listed from their keys while the values are still being read.
 */
export interface ServiceNames extends Page<{ readonly name: string; readonly instances: number }> {
  /** The number of instances of all services. */
  readonly unreadInstances: number;
}

/** A service in a list. */
export interface ServiceSummary {
  readonly name: string;
  readonly counts: HealthCounts;
  readonly tags: readonly string[];
  /** The number of tags that `tags` omits. */
  readonly moreTags: number;
  /** The worst check of its instances, unless all pass. */
  readonly problem?: CheckView | undefined;
}

/** An instance of a service. */
export interface InstanceView {
  readonly id: string;
  readonly node: string;
  readonly address: string;
  readonly health: Health;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /** The instance's share of the traffic in each state. */
  readonly weights: { readonly passing: number; readonly warning: number };
  /** The health checks of the instance and of its node, the worst first. */
  readonly checks: readonly CheckView[];
  /** Where the instance is registered: `catalog`, or the format of another registry. */
  readonly source: string;
  /** False for another program's registration, which the console cannot change. */
  readonly takesMaintenance: boolean;
  readonly takesWeights: boolean;
  /** False if `node` is only the host of an instance that has registered itself. */
  readonly hasNode: boolean;
  /** Whether the instance itself or its whole node is in maintenance, if either is. */
  readonly maintenanceOf?: "instance" | "node" | undefined;
}

/** The page of one service. */
export interface ServicePage extends CatalogPage<InstanceView> {
  /** The last changes, the newest first, including those of deregistered instances. */
  readonly history: readonly ChangeView[];
  /** The prefix of the history, if the user may not read it. */
  readonly historyLeftOut?: string;
  /** Whether the store has not sent the history in time, so that its being empty says nothing. */
  readonly isHistoryLate?: boolean;
}

/** A change of a check, or the removal of an instance. */
export interface ChangeView {
  readonly atMillis: number;
  readonly node: string;
  /** The instance's id; empty for a change of the node. */
  readonly id: string;
  /** The check that changed; empty if the instance was removed. */
  readonly check: string;
  readonly status: Health | "removed";
  readonly output: string;
}

/** A check with its last change. */
export interface CheckView {
  readonly name: string;
  readonly health: Health;
  /** What the check probes, such as `http://10.0.0.7/health every 10 s`. */
  readonly probe: string;
  readonly output: string;
  /** When the check entered its status; 0 if unknown. */
  readonly sinceMillis: number;
  readonly by: string;
}

/** A node in a list. */
export interface NodeSummary {
  readonly name: string;
  readonly address: string;
  /** The worst state of the node's own checks, which include the life of its agent. */
  readonly health: Health;
  readonly hasAgent: boolean;
  /** How many of the node's instances are in each state. */
  readonly counts: HealthCounts;
  /** The worst check of the node, or else of its instances, unless all pass. */
  readonly problem?: CheckView | undefined;
}

/** The page of one node. `node` is absent if no such node is registered. */
export interface NodePage extends Page<NodeInstance>, CatalogState {
  readonly node?:
    | (NodeSummary & {
        readonly meta: Readonly<Record<string, string>>;
        readonly checks: readonly CheckView[];
      })
    | undefined;
}

/** An instance on the page of its node. */
export interface NodeInstance extends Pick<InstanceView, "id" | "address" | "health"> {
  readonly service: string;
  /** The worst of the instance's own checks, unless all pass. */
  readonly problem?: CheckView | undefined;
}

/** A lock or an election. */
export interface Queue {
  readonly name: string;
  readonly kind:
    | "election"
    | "lock"
    | "read-write lock"
    | "lock or semaphore"
    | "Consul lock"
    | `Consul semaphore of ${number}`;
  /** Where the queue is stored: under a prefix, or in the single `key`. */
  readonly keys: { readonly prefix: string; readonly key?: string };
  /** The first entries, in the order of their arrival. */
  readonly entries: readonly QueueEntry[];
  readonly total: number;
}

/** A session in a {@link Queue}. */
export interface QueueEntry {
  /**
   * `may hold`: the entry holds if the queue is a semaphore, which the keys alone do not reveal.
   */
  readonly role: "holds" | "may hold" | "waits";
  /** Who is behind the entry, as far as its value or the other keys of its lease tell. */
  readonly holder?: string | undefined;
  readonly value: string;
  /** The name of a Consul session, the start of its id, and its node. */
  readonly session?: string;
  /** When the lock was asked for, if its value says so. */
  readonly askedMillis?: number | undefined;
  readonly fencingToken: number;
  /** The entry's lease; undefined for a Consul session without a TTL. */
  readonly lease: LeaseView | undefined;
}

/** A lease, with its time left if the user may know that. */
export interface LeaseView {
  /** The lease ID in hexadecimal. */
  readonly id: string;
  readonly ttlSeconds?: number;
  readonly grantedSeconds?: number;
}

/** The keys and folders right below a prefix, or the keys below it that a search finds. */
export interface KeyList {
  readonly entries: readonly KeyEntry[];
  /** Where the next page begins; absent on the last one. */
  readonly next?: string | undefined;
  /** Whether the user may read only some keys. */
  readonly isRestricted: boolean;
}

/** A folder, which has a `count` of keys, or a key, which has a `modRevision`. */
export interface KeyEntry {
  readonly key: string;
  readonly count?: number;
  readonly modRevision?: number;
}

/** A key as it is, or as it was at a revision. */
export interface KeyVersion {
  /** The value in base64. */
  readonly value: string;
  /**
   * The entry as Consul's clients see it, if it has flags or was ever locked. Its value is in
   * base64 too.
   */
  readonly consul?:
    | { readonly value: string; readonly flags: string; readonly session: string | undefined }
    | undefined;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease?: LeaseView | undefined;
}

/** The versions of a key, the newest first. */
export interface KeyHistory {
  readonly versions: readonly Pick<KeyVersion, "modRevision" | "version">[];
  /** Why the list ends. */
  readonly end: "created" | "compacted" | "limit";
}

/** A namespace of rules in a list. */
export interface NamespaceSummary {
  readonly namespace: string;
  readonly version: number;
}

/** The rules of a namespace as a file. */
export interface RuleText {
  readonly text: string;
  /** The namespace's version; 0 if it does not exist. */
  readonly version: number;
}

/** An error or warning in a rule file. */
export interface RuleProblem {
  readonly severity: "error" | "warning";
  readonly message: string;
  readonly rule?: string;
  readonly line?: number;
  readonly column?: number;
}

/** A change of a namespace. */
export interface RuleChange {
  readonly version: number | null;
  readonly atMillis: number;
  readonly cutoverMillis: number;
  readonly author: string;
  readonly reason: string;
  readonly rules: readonly { readonly op: "add" | "change" | "delete"; readonly name: string }[];
}

export type { DryRunResult, MetricDetails, SeriesExplanation } from "@quorate/operations";
export type { AppliedFile, ChangedRule } from "@quorate/operations";

/** The cardinality of the series that arrive at an aggregator, and how much the rules reduce it. */
export interface Costs {
  /** When sampling the arriving series began, and when it ends or has ended. */
  readonly fromMillis: number;
  readonly untilMillis: number;
  readonly isListening: boolean;
  /**
   * The URLs that a sender's `remote_write` needs: that of a router, or else those of all
   * aggregators.
   */
  readonly writeUrls?: readonly string[];
  readonly series: number;
  /** Why the sample of series is incomplete. */
  readonly problem?: string | undefined;
  /**
   * The metrics with the most series, whoever reads them. Empty if the request says `metrics=none`.
   */
  readonly metrics: readonly {
    readonly name: string;
    readonly series: number;
    /** Labels that could be aggregated away, the greatest saving first. */
    readonly removals: readonly { readonly without: readonly string[]; readonly saved: number }[];
  }[];
  /** How many series are stored with the present rules. */
  readonly stored: number;
  /** When the last change of rules takes effect. `stored` and `rules` hold from then on. */
  readonly cutoverMillis?: number;
  readonly rules: readonly {
    readonly namespace: string;
    readonly name: string;
    readonly matches: number;
    readonly makes: number;
  }[];
}

/** The label names of each metric that has arrived. */
export type MetricLabels = Readonly<Record<string, readonly string[]>>;

/** What 1,000 series cost a month. */
export interface Price {
  readonly amount: number;
  /** A code of ISO 4217, such as `USD`. */
  readonly currency: string;
}

/** The stored readers with what the rules take from them, and the price of series. */
export interface ReadersView {
  /** Each uploaded file is listed by itself, with the kind `upload`. */
  readonly sources: readonly {
    readonly kind: string;
    readonly name: string;
    readonly readMillis: number;
    readonly expressions: number;
  }[];
  /** One for each rule. */
  readonly conflicts: readonly {
    readonly namespace: string;
    /** The version of the namespace in which the conflict was found. */
    readonly version: number;
    readonly rule: string;
    /** Whether the readers miss only some series, which is often intended. */
    readonly isPartial: boolean;
    readonly losses: readonly { readonly loss: string; readonly readers: readonly string[] }[];
    readonly mend: string;
  }[];
  /** The readers that cannot be compared with the rules, each as `place: reason`. */
  readonly unchecked: readonly string[];
  readonly setAside: readonly SetAside[];
  /** The stored settings under which the readers run. */
  readonly timing: ReaderTiming | undefined;
  readonly price: Price | undefined;
  /** Whether the user may change rules, readers and the price. */
  readonly mayChange: boolean;
}

/** The advice of `quoratectl rules suggest`. */
export interface AdviceView {
  /** The number of series that arrive. */
  readonly series: number;
  /** The number of expressions that the advice was checked against. */
  readonly expressions: number;
  readonly warnings: readonly string[];
  readonly suggestions: readonly SuggestionView[];
  /** The further series that dropping what nothing known reads would save. */
  readonly unreadSeries: number;
  /** The series that known expressions need as they are. */
  readonly neededSeries: number;
  /** The labels whose values have costly ids. */
  readonly ids: NonNullable<Awaited<ReturnType<typeof suggest>>["ids"]>;
  /** The readers that cost the most saving. */
  readonly costlyReaders: NonNullable<Awaited<ReturnType<typeof suggest>>["costlyReaders"]>;
  /** What a larger `rule_query_offset` would gain. */
  readonly withOffset?:
    | { readonly queryOffsetSeconds: number; readonly rules: number; readonly savedSeries: number }
    | undefined;
  /** The single expressions that prevent a large saving. */
  readonly blockers: readonly {
    readonly metric: string;
    readonly savedSeries: number;
    readonly place: string;
    readonly expression: string;
    readonly reason: string;
    /** The new expression, and the rule file that must be applied before it is used. */
    readonly rewrite?:
      | {
          readonly expression: string;
          readonly effect: string;
          readonly rules?: string | undefined;
        }
      | undefined;
  }[];
  /** The largest metrics without a suggestion. */
  readonly leftAlone: readonly {
    readonly metric: string;
    readonly names?: readonly string[];
    readonly series: number;
    readonly cause: string;
    readonly reason: string;
  }[];
}

/** A suggested rule, with its saving and its readers. */
export interface SuggestionView {
  readonly metric: string;
  /** The rule's name. It names the job if the metric has several rules. */
  readonly name: string;
  /** The metric names that the rule matches. */
  readonly names: readonly string[];
  readonly series: number;
  readonly seriesAfter: number;
  /** The rule's output, such as `sum`; absent if it drops the metric. */
  readonly output?: string | undefined;
  readonly removedLabels: readonly string[];
  readonly intervalSeconds: number;
  /** The places of the first few expressions that read the metric. */
  readonly readers: readonly string[];
  readonly readerCount: number;
  readonly caveats: readonly string[];
  /** A rule file with only this rule. */
  readonly rules: string;
}

/** What applying a text would do. */
export interface PreviewedRules extends AppliedFile {
  /**
   * A hash of the stored readers that were considered. Applying fails if they have changed since.
   */
  readonly readersHash: string;
}

/** What adding some rules to the stored ones would do. */
export interface ReviewedRules {
  /** The whole namespace with the rules added, to be applied at the version of `preview`. */
  readonly text: string;
  readonly preview: PreviewedRules;
  readonly dryRun: DryRunResult;
}

/** An aggregator instance with its status, or with the reason why that could not be read. */
export interface AggregatorView extends Partial<AggregatorStatus> {
  readonly url: string;
  readonly error?: string;
}

/** A router with its state and its problems. */
export type RouterView = RouterSummary;

/** Users and roles. Root sees all of them; other users see only their own. */
export interface AccessView {
  readonly isEnabled: boolean;
  readonly users: readonly { readonly name: string; readonly roles: readonly string[] }[];
  readonly roles: readonly {
    readonly name: string;
    readonly permissions: readonly {
      readonly allows: string;
      /** The keys in words. */
      readonly keys: string;
      /** The range as it is stored; absent for the role root, which cannot be changed. */
      readonly range?: { readonly key: string; readonly rangeEnd: string };
    }[];
  }[];
  /** Whether the user may change users and roles. */
  readonly mayChange: boolean;
}

/** One change of users or roles. Each is a single call to the store. */
export type AccessChange =
  | {
      readonly action: "add-user" | "set-password";
      readonly user: string;
      readonly password: string;
    }
  | { readonly action: "delete-user"; readonly user: string }
  | { readonly action: "grant-role" | "revoke-role"; readonly user: string; readonly role: string }
  | { readonly action: "add-role" | "delete-role"; readonly role: string }
  | {
      readonly action: "grant-permission";
      readonly role: string;
      readonly allows: "read" | "write" | "readwrite";
      readonly key: string;
      readonly isPrefix: boolean;
    }
  | {
      readonly action: "revoke-permission";
      readonly role: string;
      readonly key: string;
      readonly rangeEnd: string;
    };

/** A page of Consul's tokens, with all policies and the names of all roles. */
export interface TokensPage extends Page<TokenView> {
  readonly policies: readonly PolicyView[];
  readonly roles: readonly { readonly id: string; readonly name: string }[];
  /** Whether the user may change tokens and policies. */
  readonly mayChange: boolean;
}

/** A token without its secret. Policies and roles are given by their ids. */
export interface TokenView {
  readonly id: string;
  readonly description: string;
  readonly policies: readonly string[];
  readonly roles: readonly string[];
  /** The names of the token's service identities. */
  readonly services: readonly string[];
  /** The names of the token's node identities. */
  readonly nodes: readonly string[];
  readonly expiresMillis: number | undefined;
  readonly isBuiltin: boolean;
  readonly modRevision: number;
}

/** A policy of Consul's tokens. */
export interface PolicyView {
  readonly id: string;
  readonly name: string;
  readonly description: string;
  readonly rules: string;
  readonly isBuiltin: boolean;
  readonly modRevision: number;
}

/**
 * One change of tokens or policies. An empty id creates one; else `modRevision` is that which was
 * seen.
 */
export type TokenChange = { readonly id: string; readonly modRevision: number } & (
  | ({ readonly action: "put-token"; readonly ttlMillis: number } & Pick<
      TokenView,
      "description" | "policies" | "roles" | "services"
    >)
  | ({ readonly action: "put-policy" } & Pick<PolicyView, "name" | "description" | "rules">)
  | { readonly action: "delete-token" | "delete-policy" }
);

/** The name of a figure that members record for an hour. */
export type LoadFigure =
  | "requestsPerSecond"
  | "requestP99Seconds"
  | "syncP99Seconds"
  | "processorCores"
  | "memoryBytes"
  | "databaseBytes";

/** The members' load during the last hour. */
export interface LastHourView {
  readonly times: readonly number[];
  /** Each figure of a member has a value for each of `times`, or null where it has none. */
  readonly members: readonly {
    readonly name: string;
    readonly figures: Readonly<Record<LoadFigure, readonly (number | null)[]>>;
  }[];
  /** The members whose hour could not be read. */
  readonly missing: readonly { readonly name: string; readonly why: string }[];
}

/** The members of the cluster. */
export interface ClusterView {
  readonly members: readonly MemberView[];
  /** How many members may fail now; null if that is unknown. */
  readonly tolerance: { readonly failures: number | null };
  /** Why the list of members could not be read. */
  readonly problem?: string | undefined;
}

/** What a cluster is known by. */
export interface ClusterIdentity {
  /** The cluster's id, in hexadecimal. */
  readonly id: string;
  readonly memberNames: readonly string[];
}

/**
 * A member. One that is `not reached` runs, but the console cannot read its metrics. While they are
 * late, but may still come, it is `slow to respond`.
 */
export interface MemberView {
  readonly id: string;
  readonly name: string;
  readonly clientUrls: readonly string[];
  readonly state:
    | "leader"
    | "follower"
    | "learner"
    | "no leader"
    | "slow to respond"
    | "not reached"
    | "down";
  readonly error?: string | undefined;
  readonly lagEntries?: number | undefined;
  readonly metrics?: MemberFigures | undefined;
  /** When the metrics were read, if they are from an earlier request because this one was slow. */
  readonly readAtMillis?: number | undefined;
}

/** The values from a member's metrics. etcd does not report all of them. */
export interface MemberFigures {
  readonly version: string | undefined;
  readonly revision: number | undefined;
  readonly keys: number | undefined;
  readonly sizeBytes: number | undefined;
  readonly sizeInUseBytes: number | undefined;
  readonly quotaBytes: number | undefined;
  readonly alarms: readonly string[];
  readonly backups:
    | {
        readonly intervalMillis: number;
        readonly lastAtMillis: number | undefined;
        readonly failures: number;
      }
    | undefined;
  readonly certificates: readonly {
    readonly listener: string;
    readonly usage: string;
    readonly expiresAtMillis: number;
  }[];
}

/** The doctor's result. */
export interface Diagnosis {
  readonly findings: readonly {
    readonly severity: "critical" | "warning" | "notice";
    readonly summary: string;
    readonly details: readonly string[];
    readonly steps: readonly { readonly text: string; readonly commands: readonly string[] }[];
  }[];
  readonly checked: readonly string[];
  readonly unchecked: readonly { readonly what: string; readonly why: string }[];
}
