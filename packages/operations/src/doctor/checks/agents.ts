/** Turns the agents' own reports into findings. */
import type { AgentProblemCode, AgentReport } from "@quorate/registry";
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";
import { grantPermissions } from "./refusals.ts";

type Kind = Omit<Finding, "code" | "details">;

const readLog = step(
  "The agent's log says more. On its host:",
  "journalctl -u quorate-agent -n 50",
);
const validate = step(
  "Check the settings and service files on the agent's host, with its flags. Where init has installed it:",
  "sudo quorate-agent validate --config-file /etc/quorate/agent/settings.yaml",
);
const openDns = step(
  "DNS has no credentials. Let the first of these that exists read services and nodes: the token of --default-token-file, the token dns, the anonymous token. On a cluster that init has made:",
  "quoratectl init FILE --users",
);

const kinds: Readonly<Record<AgentProblemCode, Kind>> = {
  "agent-cannot-start": {
    severity: "warning",
    summary: "Agents cannot start, so their hosts find no services.",
    steps: [readLog, validate],
  },
  "agent-lacks-permissions": {
    severity: "warning",
    summary: "The store denies agents keys that they need.",
    steps: [grantPermissions],
  },
  "agent-refuses-callers": {
    severity: "critical",
    summary: "Agents cannot check tokens, so they refuse all requests and DNS queries.",
    steps: [step("Correct their password or certificate; they need no restart."), grantPermissions],
  },
  "node-name-taken": {
    severity: "warning",
    summary: "Two hosts claim one node. The services of the newcomer are not registered.",
    steps: [step("Give each host its own --node, and its own --data-dir that is no copy.")],
  },
  "agent-not-in-sync": {
    severity: "warning",
    summary: "Agents reach the store, but their registrations or their catalog are out of date.",
    steps: [readLog],
  },
  "service-files-invalid": {
    severity: "warning",
    summary: "Service files are not in effect.",
    steps: [validate],
  },
  "agent-cannot-probe": {
    severity: "warning",
    summary: "Agents could not run health checks lately. Those checks kept their last statuses.",
    steps: [step("Give them more descriptors, memory or processor time."), readLog],
  },
  "agent-drops-connections": {
    severity: "warning",
    summary: "Agents have closed or refused HTTP connections lately, because there were too many.",
    steps: [
      step("Correct a client that leaks connections, or raise --http-max-connections."),
      readLog,
    ],
  },
  "agent-without-metrics-port": {
    severity: "warning",
    summary: "Agents cannot listen on their --metrics-address, so Prometheus cannot scrape them.",
    steps: [
      step(
        "If another program has the port, stop that: the agents keep trying. Otherwise give them a free port on an address of their own host, such as 0.0.0.0:8505, and restart them. With init, set metrics-address in the agent's settings.",
      ),
    ],
  },
  "dns-refuses": {
    severity: "warning",
    summary: "DNS responds with REFUSED to queries for services.",
    steps: [openDns],
  },
  "dns-restricted": {
    severity: "notice",
    summary: "DNS does not show services that its token may not read.",
    steps: [openDns],
  },
  "dns-truncates": {
    severity: "notice",
    summary: "DNS responses did not fit into UDP. Clients that do not retry by TCP find nothing.",
    steps: [step("Start the agents with --dns-max-addresses 8.")],
  },
  "dns-needs-recursors": {
    severity: "notice",
    summary:
      "Services have outside names as addresses, which clients behind dnsmasq or CoreDNS cannot resolve.",
    steps: [step("Start the agents with --recursors, or register IP addresses.")],
  },
};

const unknownKind: Kind = {
  severity: "warning",
  summary: "Agents report problems that this release of quoratectl does not know.",
  steps: [readLog],
};

/** Findings about what agents report of themselves. */
export function checkAgents(facts: Facts): readonly Finding[] {
  const { agents } = facts;
  if ("error" in agents) return [];
  const casesOf = (isWanted: (code: string) => boolean): readonly string[] =>
    agents.flatMap((agent) =>
      agent.problems.flatMap(({ code, detail }) =>
        isWanted(code) ? `${nameOf(agent)}: ${detail}` : [],
      ),
    );
  return [
    ...Object.entries(kinds).flatMap(([code, kind]) =>
      findingIfAny(
        casesOf((each) => each === code),
        { code, ...kind },
      ),
    ),
    ...findingIfAny(
      casesOf((code) => !Object.hasOwn(kinds, code)),
      { code: "agent-problem", ...unknownKind },
    ),
    ...checkSharedNodes(agents),
  ];
}

/**
 * Without data directories, nothing tells a clone from a second agent that is meant to serve the
 * node.
 */
function checkSharedNodes(agents: readonly AgentReport[]): readonly Finding[] {
  const stateless = agents.filter(({ hasDataDirectory }) => !hasDataDirectory);
  const counts = new Map<string, number>();
  for (const { node } of stateless) counts.set(node, (counts.get(node) ?? 0) + 1);
  return findingIfAny(stateless.filter(({ node }) => counts.get(node) !== 1).map(nameOf), {
    code: "node-shared",
    severity: "notice",
    summary: "Agents at different addresses serve one node, whose services get the address of one.",
    steps: [step("Unless they are meant to be interchangeable, give each its own --node.")],
  });
}

function nameOf({ node, address }: AgentReport): string {
  return `${JSON.stringify(node)} at ${address}`;
}
