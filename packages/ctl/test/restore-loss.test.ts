/** `restore` undoes only the deletion that is meant, on Quorate. */
import { after } from "node:test";
import { connect } from "@quorate/client";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { atStore } from "./at-store.ts";
import { testLosses } from "./restore-cases.ts";

const member = await startMemberInProcess();
const client = connect({ endpoints: member.endpoint, defaultDeadlineMillis: 120_000 });
after(async () => {
  client.close();
  await member[Symbol.asyncDispose]();
});

testLosses(
  client,
  atStore(() => member.endpoint),
  member.directory,
);
