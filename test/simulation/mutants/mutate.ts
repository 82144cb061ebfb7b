// Changes one place of one source file while it is loaded, so that a whole process runs with a bug
// planted and nothing on the disk changes.
import { registerHooks } from "node:module";
import type { Mutant } from "./mutant.ts";

const json = process.env["QUORATE_MUTANT"];
if (json) plant(JSON.parse(json) as Mutant);

function plant({ file, find, replace }: Mutant): void {
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      if (!url.endsWith(`/${file}`)) return loaded;
      const parts = String(loaded.source).split(find);
      if (parts.length !== 2)
        throw new Error(`Cannot plant a bug in ${file}: found ${parts.length - 1} places, not one`);
      return { ...loaded, source: parts.join(replace) };
    },
  });
}
