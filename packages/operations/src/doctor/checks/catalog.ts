import { counted } from "../../text/counted.ts";
import { shellWord } from "../../text/untrusted.ts";
import type { Facts } from "../facts/gather.ts";
import { type Finding, step, findingIfAny } from "../finding.ts";

/** Findings about agents and services. Nodes and instances in maintenance are not reported. */
export function checkCatalog({ catalog }: Facts): readonly Finding[] {
  if ("error" in catalog) return [];
  const dead = catalog.nodes.filter(({ isAlive, isInMaintenance }) => !isAlive && !isInMaintenance);
  const down = catalog.services.filter(
    ({ available, failing }) => available === 0 && failing.length > 0,
  );
  const show = down
    .slice(0, 3)
    .map(({ name }) => `quoratectl services show ${shellWord(name, "SERVICE")}`);
  const deregister = down
    .slice(0, 3)
    .flatMap(({ failing }) => failing.slice(0, 1))
    .map(
      ({ id, node }) =>
        `quoratectl services deregister ${shellWord(id, "ID")} --node ${shellWord(node, "NODE")}`,
    );
  return [
    ...findingIfAny(
      down.map(({ name, failing: [first, ...others] }) => {
        const more = others.length === 0 ? "" : ` (and ${others.length} more)`;
        return `${JSON.stringify(name)}: instance ${JSON.stringify(first?.id)}${more} fails ${first?.why}`;
      }),
      {
        code: "service-down",
        severity: "critical",
        summary: `${down.length === 1 ? "A service has" : `${down.length} services have`} no healthy instance.`,
        steps: [
          step("See why the instances fail, and repair them or their checks:", ...show),
          step("To remove an instance that is gone for good:", ...deregister),
        ],
      },
    ),
    ...findingIfAny(
      dead.map(
        ({ name, instances }) => `${JSON.stringify(name)}, with ${counted(instances, "instance")}`,
      ),
      {
        code: "agent-down",
        severity: "warning",
        summary: `The agent is down or cut off on ${counted(dead.length, "node")}, whose instances get no traffic.`,
        steps: [
          step("On each of those hosts:", "systemctl restart quorate-agent"),
          step(
            "A node that stays dead is removed after 72 hours. To mark one that is away on purpose:",
            `quoratectl services maintenance on --node ${shellWord(dead[0]?.name ?? "", "NODE")} --reason retired`,
          ),
          step(
            "To remove one that is gone for good:",
            `quoratectl services deregister --node ${shellWord(dead[0]?.name ?? "", "NODE")}`,
          ),
        ],
      },
    ),
    ...findingIfAny(
      catalog.invalidRows.map(({ key, problem }) => `${JSON.stringify(key)}: ${problem}`),
      {
        code: "catalog-invalid",
        severity: "warning",
        summary: "Rows of the catalog cannot be read, so their instances cannot be found.",
        steps: [
          step(
            "Correct or delete them:",
            `quoratectl del ${shellWord(catalog.invalidRows[0]?.key ?? "", "KEY")}`,
          ),
        ],
      },
    ),
  ];
}
