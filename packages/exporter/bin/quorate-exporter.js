#!/usr/bin/env node
// npm links this command in a clone before anything is built.
import { launch } from "../../../.scripts/launch.js";

await launch("quorate-exporter", new URL("../../../dist/", import.meta.url));
