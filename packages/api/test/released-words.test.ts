import assert from "node:assert/strict";
import { test } from "node:test";
import { standsFor } from "../src/released-words.ts";

test("each sentence of release 0.4.0 stands for its own code alone", () => {
  const sentences = [
    ["users-missing", "this cluster serves only root's certificate until it has users; run"],
    ["overloaded", "the aggregator takes samples more slowly than senders offer them"],
    ["unknown-path", "There is nothing here, expected /status"],
    ["readers-in-parts", "a: the stored readers are too many for this release; upgrade it"],
    ["other-entrances", "# The series that arrive within 70 s, also at http://r2:7206"],
  ] as const;
  for (const [own, sentence] of sentences)
    for (const [code] of sentences) assert.equal(standsFor(sentence, code), code === own, sentence);
});
