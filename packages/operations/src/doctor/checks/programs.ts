import type { ProgramReport } from "@quorate/client";
import type { Facts } from "../facts/gather.ts";

/** The agents, aggregators and routers that report on themselves, named for findings. */
export function programsOf({
  agents,
  aggregators,
}: Facts): readonly { readonly name: string; readonly report: ProgramReport }[] {
  const { instances = [], routers = [] } = "error" in aggregators ? {} : aggregators;
  const programs = [
    ...("error" in agents ? [] : agents).map((each) => ["agent", each.node, each] as const),
    ...instances.map(({ status }) => ["aggregator", status?.id, status?.program] as const),
    ...routers.map(({ id, program }) => ["router", id, program] as const),
  ];
  return programs.flatMap(([kind, name, report]) =>
    report === undefined ? [] : { name: `${kind} ${JSON.stringify(name)}`, report },
  );
}
