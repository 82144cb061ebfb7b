/** Every way to install that `deploy/README.md` describes. */
import { testInstallation } from "../support/installation.ts";

for (const scope of ["local", "global"] as const) {
  for (const manager of ["npm", "pnpm"] as const) {
    testInstallation({ manager, scope, source: "git URL" });
    testInstallation({ manager, scope, source: "one file" });
  }
  testInstallation({ manager: "npm", scope, source: "a file per package" });
}
