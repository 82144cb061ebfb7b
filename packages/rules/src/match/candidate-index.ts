import { LabelMatcher } from "../aggregation/label-matcher.ts";
import type { Tag } from "../model.ts";
import { FilterIndex, type IndexedClause } from "./filter-index.ts";

type Conditions = readonly (LabelMatcher | IndexedClause)[];

/**
 * Rules out most of many selectors or patterns by the literal texts in them. The caller tries the
 * rest.
 */
export class CandidateIndex<Item> {
  readonly #filters: readonly { readonly item: Item }[];
  readonly #index: FilterIndex;

  /** @param alternativesOf - An item can match only if all conditions of one alternative hold. */
  constructor(items: readonly Item[], alternativesOf: (item: Item) => readonly Conditions[]) {
    const filters = items.flatMap((item) =>
      alternativesOf(item).map((all) => {
        const clauses = all.flatMap((each) =>
          each instanceof LabelMatcher ? each.clauses() : each,
        );
        return { item, clauses, matches: () => true };
      }),
    );
    this.#filters = filters;
    this.#index = new FilterIndex(filters);
  }

  /** The items that may match, in their given order. */
  find(tags: readonly Tag[]): readonly Item[] {
    const found = this.#index.find(tags).map((position) => this.#filters[position]?.item);
    return found.filter((item, at): item is Item => item !== found[at - 1]);
  }
}
