/**
 * Data that released programs wrote. They are never written again: a later release adds an archive.
 *
 * `bcf8506.tgz` is from processes that were killed:
 *
 * ```text
 * member/, backup.db   users, rules with their history, a placement
 * keys.json            what that member returned for all keys
 * rules.yaml           the rules, which the aggregator had as well
 * aggregator/          a state, a journal, and results that no receiver had accepted
 * transfer             its response to GET /api/v1/state
 * *.results            what the aggregator of bcf8506 made of those two in resume-aggregator.ts
 * ```
 *
 * `6e51696a.tgz` has the same parts without `backup.db` and `keys.json`. Its rules are aggregation
 * rules, and its aggregator has format 2 and originals that no receiver had accepted. Its member
 * also has a catalog, and Consul's keys and sessions:
 *
 * ```text
 * responses.json       what the agent that wrote them returned, by the paths below /v1/
 * ```
 *
 * `b6510989.tgz` is from killed processes too:
 *
 * ```text
 * member/, rules.yaml  rules and budgets, the keys of two aggregators, a catalog with its history,
 *                      tokens, policies, roles, and a key that a session holds
 * aggregator/          a follower's checkpoint and journal in format 3, with open windows and an adopted
 *                      total; admitted series; results and pass-through samples that were not sent
 * received.json        what the receiver had accepted before it failed
 * agent/               an agent's data directory
 * responses.json       what that agent returned
 * secrets.json         the secrets of three tokens
 * history.json         what `quoratectl services show web --history` printed
 * cluster/             what `quoratectl init cluster.yaml` wrote
 * ```
 *
 * So is `80b8963e.tgz`:
 *
 * ```text
 * member/              a cluster of one that `quoratectl recover --backup` has made, with the data that it
 *                      replaced in `old-*`. Since then it has got users, rules and budgets, readers, the
 *                      price of series, tokens that share a role, and a key that a session holds
 * sources.json         the readers, as that release read them
 * readers.json         what its console returned for them
 * aggregator/          a follower's checkpoint and log in format 4, each with open windows and an admitted
 *                      series; results and pass-through samples that were not sent
 * received.json        what the receiver had accepted before it failed
 * agent/               an agent's data directory, with what it knew of the store
 * responses.json       what that agent returned
 * secrets.json         the secrets of five tokens
 * ```
 *
 * In `4647693e.tgz`, only `journal/` is as a crash leaves it:
 *
 * ```text
 * member/              a recovered cluster of one, with users, a source of readers in parts, two readers
 *                      that are set aside, and the application `cart`. It was put back to an older copy
 *                      of its directory, and then accepted with `quoratectl recover --accept`
 * open/                the same member after its users were disabled and it was accepted again
 * agent/, backups/     an agent's data directory and the member's `.NAME.last`, from before it was put back
 * cart/                what `quoratectl app add cart` wrote
 * journal/             an aggregator's log in version 2, of the scrapes in spread-scrapes.ts; no receiver
 *                      has accepted anything
 * checkpoint/          the same aggregator after it has stopped: an increase is being spread, an output
 *                      waits for a slow sender, and the table of repeated samples has a series
 * ```
 *
 * In `bdfbae34.tgz`, `member/` and `journal/` are from killed processes:
 *
 * ```text
 * member/              a cluster of one that remembers two large deletions: 120 keys below
 *                      `config/`, and 100 below `cache/`, which `doctor --meant` has settled
 * journal/             an aggregator's log in version 3, of the scrapes in companion-scrapes.ts.
 *                      One companion is not sent yet, and the gap for a second one is in an open
 *                      window. One output has a debt, and two lag behind their group
 * checkpoint/          an aggregator in the same state, after it has stopped
 * received.json        what the receiver had accepted from each of the two before it failed
 * ```
 *
 * In `d54901d7.tgz`, all but `checkpoint/` is from killed processes:
 *
 * ```text
 * member/, agent/      a key of Consul's, and an instance whose check has secrets in its URL and a header
 * responses.json       what that agent returned
 * rules.yaml           rules without `type`, one of them without `interval`
 * journal/             an aggregator with that file and its own store. Its log has version 4, with
 *                      the scrapes in d54901d7.test.ts; no receiver has accepted anything
 * checkpoint/          an aggregator in the same state, after it has stopped
 * ```
 *
 * In `413b7def.tgz`, all but `checkpoint/` is from killed processes too:
 *
 * ```text
 * member/              the rules in thinned-scrapes.ts, the keys of both aggregators, the timing of
 *                      readers, a token that lasts an hour, and a check with sealed secrets. Of three
 *                      instances of `quoratectl run`, one has a weight, one is steered and in
 *                      maintenance, and one has left only its service's witness
 * responses.json       what an agent returned for those three
 * secrets.json         the secret of the management token
 * journal/             an aggregator's log in version 5, of the scrapes in thinned-scrapes.ts. It has
 *                      learnt types, a standby, an output that awaits its marker, a thinned sample that
 *                      is the last of its series, and queued samples of an HA pair of Prometheus
 *                      servers. `usual-savings.json` has one rule
 * checkpoint/          an aggregator in the same state, after it has stopped
 * received.json        what the receiver had accepted from each of the two before it failed
 * ```
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** Unpacks an archive into a folder that is removed when the process ends. */
export function unpackFixture(archive: string): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-compatibility-"));
  process.once("exit", () => rmSync(folder, { recursive: true }));
  execFileSync("tar", ["xzf", join(import.meta.dirname, archive), "-C", folder]);
  return folder;
}
