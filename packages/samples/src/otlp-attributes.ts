import type { Tag } from "@quorate/rules";
import type { InputBudget } from "./input-limits.ts";
import type { JsonNode } from "./json-node.ts";

/** The attributes of a resource or point. Values that hold others become JSON. */
export function attributesOf(node: JsonNode, budget: InputBudget): readonly Tag[] {
  const attributes = node.get("attributes");
  budget.check("labels in one series", attributes.length);
  let size = 0;
  return attributes.list().map((attribute) => {
    const plain = plainValue(attribute.get("value"), { left: nestedTextMax }, false);
    const value = typeof plain === "object" ? JSON.stringify(plain) : String(plain);
    budget.check("bytes of labels", (size += value.length));
    return { name: attribute.get("key").text(), value };
  });
}

/**
 * JSON makes a text up to six times as long, so only this much of the texts within a value is
 * printed. A series with such a label is too long anyway, and is counted as refused.
 */
const nestedTextMax = 64 * 1024 + 1;

function plainValue(value: JsonNode, room: { left: number }, isNested: boolean): unknown {
  const [type, content] = value.entries().find(([, each]) => each.exists) ?? ["", value];
  const nestedText = (node: JsonNode): string => {
    const text = node.text().slice(0, room.left);
    room.left -= text.length;
    return text;
  };
  switch (type) {
    case "":
      return "";
    case "arrayValue":
      return content
        .get("values")
        .list()
        .map((each) => plainValue(each, room, true));
    case "kvlistValue":
      return Object.fromEntries(
        content
          .get("values")
          .list()
          .map((each) => [nestedText(each.get("key")), plainValue(each.get("value"), room, true)]),
      );
    case "intValue": {
      const number = content.integer();
      return Number.isSafeInteger(Number(number)) ? Number(number) : String(number);
    }
    case "doubleValue":
      return content.number();
    case "boolValue":
      return content.boolean();
    default:
      return isNested ? nestedText(content) : content.text();
  }
}
