import type { Tag } from "@quorate/rules";
import { validLabelName } from "../src/valid-names.ts";

/**
 * A simple model of label translation: values whose names collide are joined, ordered by original
 * name.
 */
export function validLabels(attributes: readonly Tag[]): Map<string, string> {
  const labels = new Map<string, string>();
  const sorted =
    attributes.length < 2
      ? attributes
      : attributes.toSorted((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  for (const { name, value } of sorted) {
    const valid = validLabelName(name);
    const before = labels.get(valid);
    labels.set(valid, before === undefined ? value : `${before};${value}`);
  }
  return labels;
}
