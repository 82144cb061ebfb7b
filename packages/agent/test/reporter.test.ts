import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { until } from "../../../test/support/deadline.ts";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { Reporter } from "../src/reporter.ts";

test("an agent is alone on its node until another one reports for it", async () => {
  await using member = await startMemberInProcess();
  await using client = connect({ endpoints: member.endpoints });
  const options = { node: "a", prefix: "/q/", endpoints: member.endpoints } as never;
  const examination = { problems: () => [] } as never;
  const [one, other] = [0, 1].map(() => new Reporter(options, client, examination));
  const untilAlone = (isAlone: boolean) =>
    until(20_000, "the reports", async () => (await one?.isAlone()) === isAlone || undefined);
  one?.start();
  await untilAlone(true);
  other?.start();
  await untilAlone(false);
  await other?.close();
  assert.equal(await one?.isAlone(), true);
  await one?.close();
});
