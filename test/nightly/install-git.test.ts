/** Every way to install from a git URL that `deploy/manual/installing.md` describes. */
import { testInstallation } from "../support/installation.ts";

testInstallation({ manager: "npm", scope: "local", source: "git URL" });
for (const scope of ["local", "global"] as const)
  testInstallation({ manager: "pnpm", scope, source: "git URL" });
testInstallation({ manager: "npm", scope: "global", source: "a packed git URL" });
