import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { shardSetWriter } from "@quorate/placement";
import { SimClock, SimScheduler } from "../../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../../test/support/platform/index.ts";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";
import { SenderCredentials, trustedWriter } from "../../src/input/sender-credentials.ts";

test("senders are checked against the current files, or the last valid version of a broken one", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-senders-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const files = { senderTokenFile: join(directory, "t"), senderPasswordFile: join(directory, "p") };
  const scheduler = new SimScheduler();
  const dependencies = { clock: new SimClock(scheduler), logger: new RecordingLogger() };
  writeFileSync(files.senderTokenFile, "# old\r\none\r\n");
  writeFileSync(files.senderPasswordFile, "s3cret\n");
  assert.throws(
    () => new SenderCredentials(files, dependencies),
    /p": line 1 is invalid, expected USER:PASSWORD$/,
  );
  writeFileSync(files.senderPasswordFile, "ann:pä ss:word\n");
  const credentials = new SenderCredentials(files, dependencies);
  const basic = (pair: string): string => `Basic ${Buffer.from(pair).toString("base64")}`;
  const ann = basic("ann:pä ss:word");
  const tried = [
    undefined,
    "Bearer ",
    "one",
    "bearer one",
    "Bearer two",
    basic("one"),
    basic("ann:"),
    ann,
  ];
  const admitted = () => tried.filter((each) => credentials.problemOf(each) === undefined);
  assert.deepEqual(admitted(), ["bearer one", ann]);
  writeFileSync(files.senderTokenFile, "two");
  rmSync(files.senderPasswordFile);
  for (const _ of [1, 2]) {
    await scheduler.advanceAndDrain(1_000);
    assert.deepEqual(admitted(), ["Bearer two", ann]);
  }
  assert.equal(dependencies.logger.records.length, 1);
});

test("a writer needs a sender's token while the store has no users, and a user's password afterwards", async (t) => {
  await using cluster = await startMemberInProcess(["--bcrypt-cost=4"]);
  const client = connect({ endpoints: cluster.endpoints });
  t.after(() => client.close());
  const token = "Bearer one";
  const root = `Basic ${btoa("root:pass")}`;
  const wrong = `Basic ${btoa("root:x")}`;
  const senders = {
    problemOf: (given: string | undefined) => (given === token ? undefined : "no sender"),
  };
  const access = trustedWriter(
    shardSetWriter(client, () => "p/"),
    senders,
    client.auth,
  );
  const admitted = async (): Promise<unknown> => {
    const served: unknown[] = [];
    await Promise.allSettled(
      [undefined, token, root, wrong].map(async (authorization) => {
        const request = { headers: { authorization } } as IncomingMessage;
        await access.admit(request, () => void served.push(authorization));
      }),
    );
    return served;
  };
  assert.deepEqual(await admitted(), [token]);
  await client.auth.userAdd({ name: "root", password: "pass" });
  await client.auth.roleAdd({ name: "root" });
  await client.auth.userGrantRole({ user: "root", role: "root" });
  await client.auth.authEnable({});
  assert.deepEqual(await admitted(), [root]);
});
