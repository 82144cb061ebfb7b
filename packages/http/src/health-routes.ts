import { respondWithText } from "./respond.ts";
import { anyone, type Route, route } from "./route.ts";

/**
 * `/livez` and `/readyz`, as Kubernetes and a member have them.
 *
 * @param findProblem - Why the program cannot serve now; undefined if it can.
 */
export function healthRoutes(findProblem: () => string | undefined): readonly Route[] {
  const check = (path: string, find: () => string | undefined): Route =>
    route({
      methods: ["GET"],
      path,
      access: anyone,
      handle: ({ response }) => {
        const problem = find();
        respondWithText(response, problem === undefined ? 200 : 503, `${problem ?? "ok"}\n`);
      },
    });
  return [check("/livez", () => undefined), check("/readyz", findProblem)];
}
