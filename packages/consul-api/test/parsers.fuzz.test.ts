import * as fc from "fast-check";
import { parseJson, parseService } from "@quorate/consul-api";
import { HttpError } from "@quorate/http";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { compileFilter } from "../src/filter.ts";

const shape = {
  ID: "a".repeat(500),
  Port: 1,
  Tags: ["v1"],
  Meta: { zone: "a" },
  Node: { Node: "n" },
};
const isRefusal = (error: unknown) => error instanceof HttpError && error.status < 500;
const readFilter = (expression: string) => compileFilter(expression, shape)(shape);
const readService = (bytes: Uint8Array) => parseService(parseJson(bytes));

function readsOrRefuses<Input>(read: (input: Input) => unknown): (input: Input) => void {
  return (input) => {
    try {
      read(input);
    } catch (error) {
      if (!isRefusal(error)) throw error;
    }
  };
}

const words =
  'ID Port Tags Meta.zone Meta["x"] Node Node.Node __proto__ constructor == != in not and or is empty matches contains ( ) [ ] " ` "\\u12" "(" 1 a'.split(
    " ",
  );
fuzz(
  "a filter is read or refused",
  {
    inputs: fc.array(fc.constantFrom(...words), { maxLength: 8 }).map((some) => some.join(" ")),
    runs: 3_000,
  },
  readsOrRefuses(readFilter),
);

const service = Buffer.from(
  JSON.stringify({
    Name: "a",
    Port: 1,
    Meta: { a: "b" },
    Checks: [
      { TTL: "1s" },
      { HTTP: "http://a/", Interval: 5e9, Header: { a: ["b"] } },
      { GRPC: "a:1/b", Interval: "1s" },
    ],
  }),
);
fuzz(
  "a registration is read or refused",
  { inputs: fuzzDamage.map((how) => damage(service, how)), runs: 1_000 },
  readsOrRefuses(readService),
);

growsLinearly("filters take linear time", {
  read: readFilter,
  isRefusal,
  shapes: {
    nested: (size) => "(".repeat(size),
    many: (size) => "Port == 1 or ".repeat(size / 13),
    spaces: (size) => `${" ".repeat(size)}=`,
    unclosed: (size) => `ID == "${"\\a".repeat(size / 2)}`,
    backtracking: () => 'ID matches "^(a+)+b"',
  },
  size: 65_536,
});

growsLinearly("registrations take linear time", {
  read: readService,
  isRefusal,
  shapes: {
    nested: (size) => Buffer.from("[".repeat(size)),
    many: (size) => Buffer.from(`{"Name":"a","Checks":[${"{},".repeat(size / 3)}{}]}`),
    long: (size) =>
      Buffer.from(`{"Name":"a","Check":{"TCP":"${":1".repeat(size / 2)}x","Interval":"1s"}}`),
  },
  size: 524_288,
});
