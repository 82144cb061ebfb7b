/** Every way to install from packed files that `deploy/manual/installing.md` describes. */
import { testInstallation } from "../support/installation.ts";

for (const scope of ["local", "global"] as const) {
  testInstallation({ manager: "npm", scope, source: "one file" });
  testInstallation({ manager: "pnpm", scope, source: "one file" });
}
