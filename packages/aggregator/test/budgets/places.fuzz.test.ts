import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../../test/support/sim/index.ts";
import { place, Places } from "../../src/budgets/places.ts";

test("Places finds exactly the series of a Set, through growth, removal and shrinking", () => {
  const random = new SeededRandom(1n);
  const places = new Places();
  const model = new Set<number>();
  for (let step = 0; step < 60_000; step++) {
    const high = random.nextInt(4_000);
    // Few different slots, near the end of the table, make long runs that wrap around.
    const low = -1 - (high % 700);
    const at = places.find(low, high);
    assert.equal(at >= 0, model.has(high), `step ${step}`);
    const isGrowing = step % 30_000 < 8_000;
    if (at < 0 && isGrowing) {
      const added = places.add(low, high);
      places.slots[added + place.state] = 1;
      model.add(high);
    } else if (at >= 0 && !isGrowing) {
      places.remove(at);
      places.shrink();
      model.delete(high);
    }
  }
  assert.equal(places.size, model.size);
});
