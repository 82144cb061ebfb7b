// Makes the types of the libraries that people install.
import type { BuildOptions } from "rolldown";
import { dts } from "rolldown-plugin-dts";

/**
 * Makes one file of declarations for each library, with only the types that its exports reach.
 * Each source is read alone, so an export on the way needs its type written out.
 */
export function declarationsOf(input: Record<string, string>): BuildOptions {
  return {
    input,
    platform: "node",
    checks: { bundlerTimings: false },
    external: /^(?!@quorate\/|packages\/)[@\w]/,
    plugins: [
      dts({ dtsOnly: true, generator: "oxc", tsconfig: false }),
      {
        // The types of a package that is not installed become `any`.
        name: "optional-types",
        renderChunk: (code) =>
          code.replaceAll(/^import .* from "(?!\.|node:)/gm, "// @ts-ignore\n$&"),
      },
    ],
  };
}
