import type { VNode } from "preact";
import type { RouterView } from "../api.ts";
import { numberText } from "./format.ts";
import { useLive } from "./live.ts";
import { Badge, Card, Table } from "./parts.tsx";

/** The routers in front of the aggregators; nothing if there are none. */
export function Routers(): VNode | null {
  const { data: routers = [] } = useLive<readonly RouterView[]>("routers", { pauseMillis: 2_000 });
  if (routers.length === 0) return null;
  return (
    <Card>
      <Table label="Routers" stacks columns={["Router", "State", ">Samples", "Problems"]}>
        {routers.map((router) => (
          <RouterRow key={router.id} router={router} />
        ))}
      </Table>
    </Card>
  );
}

function RouterRow({ router }: { router: RouterView }): VNode {
  const { id, url, state, samples, problems } = router;
  return (
    <tr>
      <td>
        <strong>{id}</strong>
        <div class="quiet">{url}</div>
      </td>
      <td>
        <Badge tone={state === "routing" ? "good" : "bad"}>{state}</Badge>
      </td>
      <td class="number">{numberText(samples)}</td>
      <td class="wide">
        {problems.map((problem) => (
          <div>{problem}</div>
        ))}
      </td>
    </tr>
  );
}
