/** Checks that routers run, accept samples, and reach all replicas. */
import { routerPrefix } from "@quorate/placement";
import { type RouterReport, summarizeRouter } from "../../aggregators/routers.ts";
import { shellWord } from "../../text/untrusted.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";
import { roughDuration } from "../wording.ts";

const showStatus = "quoratectl aggregator status";

/** Findings about routers. A cluster without any has none. */
export function checkRouters({ aggregators }: Facts): readonly Finding[] {
  if ("error" in aggregators) return [];
  const { routers = [], prefix } = aggregators;
  const each = (casesOf: (router: RouterReport) => readonly string[]): readonly string[] =>
    routers.flatMap((router) =>
      casesOf(router).map((text) => `${JSON.stringify(router.id)}: ${text}`),
    );
  const isServing = (router: RouterReport): boolean => summarizeRouter(router).state === "routing";
  const severity = routers.some(isServing) ? "warning" : "critical";
  return [
    ...findingIfAny(
      each(({ error }) => [error ?? []].flat()),
      {
        code: "router-down",
        severity,
        summary: "Routers do not respond.",
        steps: [
          step("Start them, or check their --advertise-url. Then:", showStatus),
          ...routers
            .filter(({ error }) => error !== undefined)
            .slice(0, 1)
            .map(({ id }) =>
              step(
                "A router that is gone for good is forgotten after a day, or at once by:",
                `quoratectl del ${shellWord(routerPrefix(prefix) + id, "KEY")}`,
              ),
            ),
        ],
      },
    ),
    ...findingIfAny(
      each(({ problem, warnings = [] }) => [problem ?? warnings].flat()),
      {
        code: "router-refusing",
        severity,
        summary: "Routers ask senders to retry. Senders keep samples only for a while.",
        steps: [
          step(
            "A router needs the store, a placement of this release, and one replica of each shard set. See:",
            showStatus,
          ),
        ],
      },
    ),
    ...findingIfAny(each(unreachedOf), {
      code: "router-cannot-deliver",
      severity: "warning",
      summary: "Routers cannot deliver to some aggregators, and depend on the other replicas.",
      steps: [
        step(
          "Start those aggregators. Routers must reach them at their URLs in the placement, with certificates from a CA in --cacert.",
        ),
      ],
    }),
    ...findingIfAny(
      each(({ oldRulesSeconds: seconds }) =>
        seconds === undefined
          ? []
          : [`it has not heard from the store for ${roughDuration(seconds * 1_000)}`],
      ),
      {
        code: "router-old-rules",
        severity: "warning",
        summary:
          "Routers go on with old rules and shards. They accept samples, but learn of no change until they reach the store.",
        steps: [step("Restore their connection to the store, or their user's permissions.")],
      },
    ),
  ];
}

function unreachedOf({ routes = [] }: RouterReport): readonly string[] {
  return routes.flatMap(({ id, url, problem }) =>
    problem === undefined ? [] : `to ${JSON.stringify(id)} at ${url}: ${problem}`,
  );
}
