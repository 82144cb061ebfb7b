import assert from "node:assert/strict";
import { test } from "node:test";

import { Mutex, openSession, ReadWriteLock, Semaphore } from "@quorate/recipes";

import { shareStore } from "../../../client/test/interop/shared-store.ts";
import { untilKeys } from "../until-keys.ts";

const { client, options } = await shareStore();

test("readers never see a writer at work, and no increment is lost", options, async () => {
  const lock = new ReadWriteLock("pair-lock");
  const get = async (key: string) => Number((await client.get(key))?.text() ?? 0);
  const work = async (): Promise<void> => {
    await using session = await openSession(client);
    for (let round = 0; round < 3; round += 1) {
      const writing = await lock.write(session);
      for (const key of ["left", "right"]) await client.put(key, String((await get(key)) + 1));
      await writing.unlock();
      await using _reading = await lock.read(session);
      assert.equal(await get("left"), await get("right"));
    }
  };
  await Promise.all(Array.from({ length: 5 }, work));
  assert.equal(await get("right"), 15);
});

test("a semaphore has one limit for as long as it is in use", options, async () => {
  await using first = await openSession(client);
  await using second = await openSession(client);
  await using third = await openSession(client);
  const semaphore = new Semaphore("pool", { limit: 2 });
  const permits = [await semaphore.acquire(first), await semaphore.acquire(second)];
  for (const limit of [1, 3, 20]) {
    await assert.rejects(new Semaphore("pool", { limit }).acquire(third), {
      code: "limit-mismatch",
      limitInUse: 2,
      message: new RegExp(`"pool" with limit ${limit}: it is in use with limit 2`),
    });
  }
  const waiting = semaphore.acquire(third);
  await untilKeys(client, "pool/", 3);
  await permits[1]?.release();
  for (const permit of [await waiting, ...permits]) await permit.release();
  await (await new Semaphore("pool", { limit: 3 }).acquire(third)).release();
  await using lock = await new Mutex("pool").lock(first);
  await assert.rejects(semaphore.acquire(second), {
    message: new RegExp(`"${lock.key}" does not belong`),
  });
});
