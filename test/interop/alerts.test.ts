import { describe, test } from "node:test";
import { playShortDay } from "../support/alerts/short-day.ts";
import { prometheusBinaries } from "../support/prometheus.ts";

const marginSeconds = 15;

describe("alerts fire on the results when they fire on the raw data", { concurrency: true }, () => {
  for (const binary of prometheusBinaries)
    test(binary, (context) => playShortDay(context, binary, marginSeconds));
});
