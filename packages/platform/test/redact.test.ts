import assert from "node:assert/strict";
import { test } from "node:test";
import { redactUrl, redactUrls } from "@quorate/platform";

test("redactUrl leaves out users, passwords and the values of a query", () => {
  for (const [url, shown] of [
    ["http://host:9090/write", "http://host:9090/write"],
    ["unix:///run/a.sock", "unix:///run/a.sock"],
    ["http://user:p@ss@host:9090/write", "http://host:9090/write"],
    ["https://token@[::1]:9090/write", "https://[::1]:9090/write"],
    ["user:secret@host:2379", "host:2379"],
    ["http://host/write?db=a&token=b@c", "http://host/write?db=xxxxx&token=xxxxx"],
    ["http://host/write?secret", "http://host/write?xxxxx"],
    ["http://host/write#secret", "http://host/write#xxxxx"],
    ["http://user:se/cret@host/write", "http://xxxxx"],
    ["http://user:se?cret@host/write", "http://xxxxx"],
    ["http://user:12#34@host/write", "http://xxxxx"],
  ] as const)
    assert.equal(redactUrl(url), shown);
});

test("redactUrls finds the URLs of a sentence and of a list", () => {
  assert.equal(
    redactUrls('Cannot use "a=http://u:p,w@one:1,b=https://u:p@two:2" or http://three/?t=1 now'),
    'Cannot use "a=http://one:1,b=https://two:2" or http://three/?t=xxxxx now',
  );
});
