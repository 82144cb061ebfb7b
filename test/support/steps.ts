import type { TestContext } from "node:test";

/**
 * Runs subtests that share a cluster. After a failure it may be broken, so the rest are skipped.
 */
export function stepsOf(
  t: TestContext,
): (name: string, body: () => Promise<void>) => Promise<void> {
  let skip: string | false = false;
  return (name, body) =>
    t.test(name, { skip }, async () => {
      skip = `"${name}" failed`;
      await body();
      skip = false;
    });
}
