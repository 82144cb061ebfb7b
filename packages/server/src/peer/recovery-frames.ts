/**
 * Reads the reports and orders in the frames of `--join`. A field that is missing counts as 0,
 * empty or false.
 */
import { type Order, type Report, standbyReasons } from "@quorate/member";
import { toFields } from "@quorate/platform";

/** Reads an order; undefined if there is none. */
export function toOrder(value: unknown): Order | undefined {
  const { fields, text, number } = readerOf(value);
  const kinds = ["prevail", "continue", "restore", "empty"] as const;
  const kind = kinds.find((each) => each === fields["kind"]);
  const generation = number("generation");
  const revision = number("revision");
  const memberIds = [fields["memberIds"] ?? []].flat().map(String);
  return kind && { kind, generation, memberIds, revision, file: text("file") };
}

/** Reads a report; undefined if there is none. */
export function toReport(value: unknown): Report | undefined {
  if (value === undefined) return undefined;
  const { fields, text, flag } = readerOf(value);
  const standby = readerOf(fields["standby"]);
  const reason = standbyReasons.find((each) => each === standby.text("reason"));
  const data = readerOf(fields["data"]);
  const backup = readerOf(fields["backup"]);
  const origin = readerOf(data.fields["origin"]);
  const prefixes = data.fields["prefixes"];
  const positionOf = ({ text: textOf, number }: typeof data): Position => ({
    clusterId: textOf("clusterId"),
    revision: number("revision"),
    appliedIndex: number("appliedIndex"),
  });
  return {
    name: text("name"),
    processId: text("processId"),
    failure: text("failure"),
    standby: reason && { reason, message: standby.text("message") },
    isOrdered: flag("isOrdered"),
    backup:
      fields["backup"] === undefined
        ? undefined
        : { ...positionOf(backup), file: backup.text("file"), atMillis: backup.number("atMillis") },
    data:
      fields["data"] === undefined
        ? undefined
        : {
            ...positionOf(data),
            memberId: data.text("memberId"),
            knownIds: [data.fields["knownIds"] ?? []].flat().map(String),
            generation: data.number("generation"),
            voters: data.number("voters"),
            lastTerm: data.number("lastTerm"),
            lastIndex: data.number("lastIndex"),
            history: data.text("history"),
            isUnstarted: data.flag("isUnstarted"),
            isVoter: data.flag("isVoter"),
            hasLeader: data.flag("hasLeader"),
            isQuarantined: data.flag("isQuarantined"),
            ...(origin.number("revision") > 0 && {
              origin: { revision: origin.number("revision"), atMillis: origin.number("atMillis") },
            }),
            ...(Array.isArray(prefixes) && {
              prefixes: prefixes.map((each) => [String(each?.[0]), Number(each?.[1])] as const),
            }),
          },
  };
}

type Position = Pick<NonNullable<Report["data"]>, "clusterId" | "revision" | "appliedIndex">;

function readerOf(value: unknown): {
  readonly fields: ReturnType<typeof toFields>;
  readonly text: (name: string) => string;
  readonly number: (name: string) => number;
  readonly flag: (name: string) => boolean;
} {
  const fields = toFields(value);
  return {
    fields,
    text: (name) => (typeof fields[name] === "string" ? fields[name] : ""),
    number: (name) => (typeof fields[name] === "number" ? fields[name] : 0),
    flag: (name) => fields[name] === true,
  };
}
