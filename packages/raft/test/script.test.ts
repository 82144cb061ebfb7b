import { fileURLToPath } from "node:url";
import { testDataDirectory } from "../../../test/support/platform/index.ts";
import { createScript } from "./harness/script.ts";

testDataDirectory(fileURLToPath(new URL("testdata", import.meta.url)), createScript);
