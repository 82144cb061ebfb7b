/**
 * The part of a process with `--join` that outlives its members. It knows the state of the process,
 * asks the others for theirs, keeps the member from serving beside another cluster, and carries out
 * the orders of `quoratectl recover`.
 */
import { type FileSystem, messageOf, type Runtime, sleep, within } from "@quorate/platform";
import { toMemberId } from "@quorate/raft";
import type { AskPeer, JoinRequest, JoinResponse } from "../joining/join-messages.ts";
import { moveDataAside } from "../joining/rebuild.ts";
import type { Member } from "../member.ts";
import { checkAgainstBackup, hasMajorityLost } from "./backup-check.ts";
import { readGeneration, writeGeneration } from "./generation-file.ts";
import { changedPrefixes, forkOf } from "./losses.ts";
import { lossOf, type Plan, planRecovery, type Survey, type Wish } from "./plan.ts";
import {
  type BackupReport,
  type DataReport,
  type Generation,
  type Order,
  type Report,
  type Standby,
  urlPairsOf,
} from "./report.ts";
import { findObjection, type Objection, sidesOf } from "./rivals.ts";

/** The settings of a process. */
export interface RecoveryOptions {
  readonly name: string;
  /** Unique even among hosts that were cloned with their settings. */
  readonly processId: string;
  readonly peerUrls: readonly string[];
  readonly joinUrls: readonly string[];
  readonly dataDirectory: string;
  readonly walDirectory: string | undefined;
  /** How long a member waits for the reports of the others before it starts without them. */
  readonly surveyMillis: number;
}

/** What a {@link Recovery} works with. */
export interface RecoveryDependencies extends Pick<Runtime, "clock" | "timers" | "logger"> {
  readonly files: FileSystem;
  readonly ask: AskPeer;
  readonly findBackup: () => Promise<BackupReport | undefined>;
  /** Replaces the data of the stopped member. If it fails, they are as they were. */
  readonly carryOut: (order: Order) => Promise<void>;
}

/** The member must not start, or must stop. */
export class StandbyError extends Error {
  override readonly name = "StandbyError";
  readonly standby: Standby;

  constructor(standby: Standby) {
    super(standby.message);
    this.standby = standby;
  }
}

/** The last report from a URL, or why there was none. */
interface Heard {
  readonly report: Report | string;
  readonly askedAtMillis: number;
  readonly atMillis: number;
}

/** Interval at which a process asks the listed URLs that are not its member's peers. */
export const surveyIntervalMillis = 1_000;
/** Interval at which a survey asks a silent URL again. */
const repeatMillis = surveyIntervalMillis / 2;
/** How long a plan waits for the reports. */
const planMillis = 5_000;
/** Interval at which the log repeats why the process stands by. */
const reminderMillis = 30_000;
const founded: Generation = { generation: 0, isUnstarted: false };
const opening: Standby = { reason: "recovering", message: "it is opening its data" };
const starting: Standby = { reason: "joining", message: "it is starting" };
const recovering: Standby = { reason: "recovering", message: "it is making a new cluster" };

/** The state of one process, and what it knows of the others. */
export class Recovery {
  /** Why no member is serving; undefined while one is. */
  standby: Standby | undefined = opening;
  readonly #options: RecoveryOptions;
  readonly #dependencies: RecoveryDependencies;
  readonly #heard = new Map<string, Heard>();
  #readingBackup: Promise<void> | undefined;
  #member: Member | undefined;
  /** The data as the last member left them. */
  #data: DataReport | undefined;
  #generation = founded;
  #backup: BackupReport | undefined;
  /** The backup that is newer than the data, if that is why they cannot be used. */
  #missedBackup: BackupReport | undefined;
  #order: Order | undefined;
  #orderedGeneration = 0;
  /** The id of this process' member, once a peer has said that it was removed. */
  #removedId: bigint | undefined;
  #failure = "";

  constructor(options: RecoveryOptions, dependencies: RecoveryDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Whether an order waits for {@link Recovery.standBy}. */
  get isOrdered(): boolean {
    return this.#order !== undefined;
  }

  /** The generation of this process' data. */
  get generation(): Generation {
    return this.#generation;
  }

  /** The state of this process. */
  get report(): Report {
    const data = this.#member ? describeData(this.#member, this.#generation) : this.#data;
    const isOrdered = this.isOrdered && this.#order?.kind !== "prevail";
    return {
      name: this.#options.name,
      processId: this.#options.processId,
      standby: this.standby && (isOrdered ? recovering : this.standby),
      isOrdered,
      data: data && { ...data, ...this.#generation },
      backup: this.#backup,
      failure: this.#failure,
    };
  }

  /**
   * Responds to a peer: with this process' report, and with the response of its joiner or member,
   * if it has one.
   */
  respond({ order }: JoinRequest, own: JoinResponse | undefined): JoinResponse {
    if (order !== undefined) this.#accept(order);
    return { ...(own ?? { kind: "standby" }), report: this.report };
  }

  /**
   * Notes that the data directory is empty.
   *
   * @param isExisting - Whether the settings say that the cluster has been founded.
   * @returns What shows that there has been a cluster; empty if nothing does.
   */
  async beginEmpty(isExisting: boolean): Promise<string> {
    const { dataDirectory } = this.#options;
    this.#data = undefined;
    this.#generation = founded;
    this.standby = starting;
    this.#missedBackup = undefined;
    await this.#readBackup();
    if (this.#backup !== undefined) return `the backup ${this.#backup.file}`;
    const names = await this.#dependencies.files.list(dataDirectory);
    const old = names.find((name) => /^old-\d+$/.test(name));
    if (old !== undefined) return `earlier data in ${dataDirectory}/${old}`;
    return isExisting ? "the setting --initial-cluster-state=existing" : "";
  }

  /** Records why the joiner waits. @throws {@link StandbyError} if a recovery has been ordered. */
  wait(message: string): void {
    if (this.isOrdered) throw new StandbyError(recovering);
    this.standby = { reason: "joining", message };
  }

  /**
   * Asks the others whether a member may start. It must listen for peers already, so that of two
   * clusters which start at once, at least one sees the other.
   *
   * @throws {@link StandbyError}
   */
  async admit(member: Member): Promise<void> {
    const { files, clock, timers } = this.#dependencies;
    this.#generation = await readGeneration(files, this.#options.dataDirectory);
    await within(timers, this.#options.surveyMillis, this.#readBackup());
    this.#member = member;
    this.standby = undefined;
    this.#missedBackup = undefined;
    try {
      checkAgainstBackup(member, this.#generation, this.#backup, "");
    } catch (error) {
      this.#missedBackup = this.#backup;
      this.release({ reason: "unusable-data", message: messageOf(error) });
      throw error;
    }
    const survey = await this.#survey(this.#options.surveyMillis);
    const objection = await this.#findObjection(survey, true);
    if (objection !== undefined) {
      this.release(objection);
      throw new StandbyError(objection);
    }
    if (!this.#generation.isUnstarted) return;
    const seen = sidesOf(survey.reports).map(({ generation }) => generation + 1);
    await this.#raise(Math.max(clock.wallMillis(), ...seen));
    // Check again, because restored members that start at the same time have ignored each other so
    // far.
    await this.admit(member);
  }

  /**
   * Why the running member must stop; undefined if it may go on. Call it every
   * {@link surveyIntervalMillis}.
   */
  async check(member: Member): Promise<Standby | "removed" | undefined> {
    if (this.#order?.kind === "prevail") await this.#carryOut(this.#order);
    if (this.isOrdered) return recovering;
    const peers = member.state.members.members.flatMap(({ id, peerUrls }) =>
      member.connectedSince(toMemberId(id)) === undefined || member.divergedPeers.has(id)
        ? []
        : peerUrls,
    );
    const isWhole = this.#urls().every((url) => peers.includes(url));
    if (isWhole && member.leader !== undefined) return undefined;
    const survey = await this.#survey(surveyIntervalMillis / 4);
    // A member that knows no peers dials nobody, so no handshake tells it of its removal.
    if (this.#removedId === member.memberId && member.state.members.members.length === 0)
      return "removed";
    return this.#findObjection(survey, false);
  }

  /** Notes the data of a member that is about to be closed. */
  release(standby: Standby): void {
    const { data } = this.#withPrefixes(this.report);
    this.#data = data && { ...data, hasLeader: false };
    this.#member = undefined;
    this.standby = standby;
  }

  /**
   * Waits until it is time to start a member again, on the same data or on others.
   *
   * @param rebuild - Moves unusable data aside if a majority can do without them, and says whether
   *   it did.
   */
  async standBy(rebuild: () => Promise<boolean>, signal: AbortSignal): Promise<void> {
    const { files, clock, timers, logger } = this.#dependencies;
    const { reason } = this.standby ?? {};
    this.#generation = await readGeneration(files, this.#options.dataDirectory);
    let logged = { message: "", atMillis: 0 };
    do {
      if (this.#order !== undefined) return await this.#carryOut(this.#order);
      const survey = await this.#survey(this.#options.surveyMillis);
      const objection = await this.#findObjection(survey, true);
      if (this.isOrdered) continue;
      if (objection?.mustRejoin === true) return await this.#moveAside(objection, survey);
      if (reason === "other-cluster" && objection === undefined) return;
      if (reason === "other-cluster") this.standby = objection;
      if (reason === "unusable-data" && this.#mayRebuild(survey) && (await rebuild())) return;
      const message = this.standby?.message ?? "";
      const atMillis = clock.monotonicMillis();
      if (message === logged.message && atMillis - logged.atMillis < reminderMillis) continue;
      logged = { message, atMillis };
      logger.error("standing by: this member serves no clients", { reason: message });
    } while (await sleep(timers, surveyIntervalMillis / 2, signal));
  }

  /** Asks all processes, and says what a recovery would do. */
  async plan(wish: Wish): Promise<Plan> {
    await this.#readBackup();
    const survey = await this.#survey(planMillis, 0);
    const urls = this.#member && urlPairsOf(this.#member.state.members.members);
    const reports = survey.reports.map((each, at) => (at === 0 ? this.#withPrefixes(each) : each));
    return planRecovery({ ...survey, reports, urls }, wish);
  }

  /** Gives the order of a plan to its targets. @throws Error if one of them does not confirm it. */
  async execute({ order, targets }: Plan): Promise<void> {
    if (order === undefined) return;
    const isTarget = (each: Report): boolean =>
      targets.includes(each.name) || targets.includes(fullNameOf(each));
    if (isTarget(this.report)) this.#accept(order);
    const sent = [...this.#heard].flatMap(([url, { report }]) =>
      typeof report === "object" && isTarget(report) ? this.#ask(url, order) : [],
    );
    await Promise.all(sent);
  }

  #withPrefixes(own: Report): Report {
    if (own.data === undefined || this.#member?.isRestoring !== false) return own;
    return { ...own, data: { ...own.data, prefixes: changedPrefixes(this.#member.state.store) } };
  }

  /**
   * A member whose data are older than its backup must not join a majority that has lost the same
   * writes, because that would hide the loss.
   */
  #mayRebuild({ reports }: Survey): boolean {
    const backup = this.#missedBackup;
    const others = reports.slice(1);
    if (backup === undefined) return true;
    if (!others.some(({ data }) => data?.hasLeader === true)) return false;
    const message = `its backup ${backup.file} has writes that the majority has lost; run "quoratectl recover"`;
    if (hasMajorityLost(backup, others)) this.standby = { reason: "last-copy", message };
    return this.standby?.reason !== "last-copy";
  }

  #accept(order: Order): void {
    // An order is carried out once, however often it arrives.
    if (this.isOrdered || order.generation <= this.#orderedGeneration) return;
    if (order.generation <= this.#generation.generation) return;
    this.#order = order;
    this.#orderedGeneration = order.generation;
    this.#failure = "";
    this.#dependencies.logger.warn("an operator has ordered a recovery", { ...order });
  }

  async #carryOut(order: Order): Promise<void> {
    const { carryOut, logger } = this.#dependencies;
    const keepsData = order.kind === "prevail" || order.kind === "continue";
    try {
      if (keepsData && !order.memberIds.some((id) => id === this.report.data?.memberId))
        throw new Error(
          "the data that the plan names were moved aside meanwhile, to a folder old-TIME",
        );
      await (order.kind === "prevail" ? this.#raise(order.generation) : carryOut(order));
    } catch (error) {
      this.#failure = messageOf(error);
      logger.error("the recovery has failed; the data are as they were", { error: this.#failure });
    }
    this.#order = undefined;
  }

  async #moveAside({ message }: Objection, { reports }: Survey): Promise<void> {
    const { files, clock, logger } = this.#dependencies;
    const path = await moveDataAside(files, this.#options, clock.wallMillis());
    logger.warn("moved the data aside; starting as a new member", {
      reason: message,
      "old-data": path,
    });
    // The plan could not name these writes if this member was out of its reach.
    const heir = sidesOf(reports).find(
      (each) => each.hasLeader && each.generation > this.#generation.generation,
    );
    for (const own of sidesOf(reports.slice(0, 1))) {
      logger.warn("the recovered cluster may lack writes of this member", {
        lost: lossOf(own, forkOf(own, heir?.members ?? [])),
        remedy: `quoratectl restore PREFIX --old-data ${path}`,
      });
    }
  }

  async #raise(generation: number): Promise<void> {
    const raised = { ...this.#generation, generation, isUnstarted: false };
    await writeGeneration(this.#dependencies.files, this.#options.dataDirectory, raised);
    this.#generation = raised;
  }

  async #findObjection({ reports }: Survey, isStarting: boolean): Promise<Objection | undefined> {
    const sides = sidesOf(reports);
    const own = sides.find(({ members }) => members[0]?.name === reports[0]?.name);
    // A member may have missed the order by which its cluster prevails.
    if (own?.isUnstarted === false && own.generation > this.#generation.generation)
      await this.#raise(own.generation);
    // A member with the last copy of writes blocks nobody. It yields once the rest of its cluster
    // has a leader.
    const rivals = sides.filter((side) => {
      if (side.clusterId !== own?.clusterId) return true;
      return side !== own && (own.isLastCopy ? side.hasLeader : !side.isLastCopy);
    });
    return findObjection(this.#generation, rivals, isStarting);
  }

  /**
   * Asks all URLs, and the silent ones again: a request may hang on a network that works again.
   *
   * @param maxAgeMillis - How long a response that came too late for the survey before still
   *   counts.
   */
  async #survey(millis: number, maxAgeMillis = surveyIntervalMillis): Promise<Survey> {
    const { clock, timers } = this.#dependencies;
    const askedAtMillis = clock.monotonicMillis();
    // Do not wait: the disk of the backups may hang, and must not block a member.
    void this.#readBackup();
    const silent = new Set(this.#urls());
    for (let left = millis; left > 0 && silent.size > 0; left -= repeatMillis) {
      const asked = [...silent].map((url) => this.#hear(url).then(() => silent.delete(url)));
      await within(timers, Math.min(left, repeatMillis), Promise.all(asked));
    }
    const heard = this.#urls().map((url) => {
      const last = this.#heard.get(url);
      const isRecent = last !== undefined && last.atMillis >= askedAtMillis - maxAgeMillis;
      return [url, isRecent ? last.report : "no response"] as const;
    });
    const own = this.report;
    const others = heard.flatMap(([, each]) => (typeof each === "object" ? each : []));
    // A process may be listed under several URLs.
    const all = [
      ...new Map([own, ...others, own].map((each) => [fullNameOf(each), each])).values(),
    ];
    return {
      reports: all.map((one) => {
        const hasNamesake = all.some((other) => other !== one && other.name === one.name);
        return hasNamesake ? { ...one, name: fullNameOf(one) } : one;
      }),
      silent: heard.flatMap(([url, cause]) => (typeof cause === "string" ? { url, cause } : [])),
      nowMillis: clock.wallMillis(),
    };
  }

  #urls(): readonly string[] {
    return this.#options.joinUrls.filter((url) => !this.#options.peerUrls.includes(url));
  }

  async #hear(url: string): Promise<void> {
    const { clock } = this.#dependencies;
    const askedAtMillis = clock.monotonicMillis();
    const report = await this.#ask(url, undefined).catch(messageOf);
    if (askedAtMillis < (this.#heard.get(url)?.askedAtMillis ?? 0)) return;
    this.#heard.set(url, { report, askedAtMillis, atMillis: clock.monotonicMillis() });
  }

  async #ask(url: string, order: Order | undefined): Promise<Report> {
    const { name, peerUrls } = this.#options;
    const { memberId: id = 1n, clusterId } = this.#member ?? {};
    const request = { id, name, peerUrls, clusterId: undefined, isLearner: false, order };
    const response = await this.#dependencies.ask(url, request);
    const isOwn = response.kind === "member" && response.clusterId === clusterId;
    if (isOwn && response.standing === "removed") this.#removedId = id;
    if (response.report === undefined) throw new Error("it does not report its state");
    return response.report;
  }

  #readBackup(): Promise<void> {
    const read = async (): Promise<void> => {
      this.#backup = await this.#dependencies.findBackup().catch(() => undefined);
      this.#readingBackup = undefined;
    };
    return (this.#readingBackup ??= read());
  }
}

function fullNameOf({ name, processId = "" }: Report): string {
  return `${name}@${processId}`;
}

/** Describes the data of a member, which need not be running. */
function describeData(member: Member, generation: Generation): DataReport {
  const { configuration, log } = member.status();
  const { voters, votersOutgoing, learners } = configuration;
  const ids = [
    member.memberId,
    ...voters,
    ...votersOutgoing,
    ...learners,
    ...member.state.members.removedIds,
  ];
  return {
    ...generation,
    clusterId: member.clusterId.toString(16),
    memberId: member.memberId.toString(16),
    knownIds: [...new Set(ids)]
      .filter((id) => !member.divergedPeers.has(id))
      .map((id) => id.toString(16)),
    voters: voters.length,
    isVoter: voters.includes(member.memberId),
    hasLeader: member.leader !== undefined,
    isQuarantined: member.isQuarantined,
    lastTerm: log.lastTerm,
    lastIndex: log.lastIndex,
    history: member.recentHistory,
    revision: member.isRestoring ? 0 : member.state.store.currentRevision,
    appliedIndex: log.appliedIndex,
  };
}
