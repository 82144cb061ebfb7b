import { command, duration, list, type Node, toggle } from "@quorate/program";
import { consistency } from "../keys/flags.ts";
import { yes } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";

const peerUrls = list({
  placeholder: "URL,...",
  example: "http://10.0.0.2:2380",
  help: "URLs at which the other members reach the member",
});
const byNameOrId = "MEMBER is a name, or an ID in hexadecimal.";

/** `quoratectl member` and `quoratectl move-leader`. */
export const memberCommands: ReadonlyArray<Node<Context>> = [
  {
    name: "member",
    summary: "the members of the cluster",
    commands: [
      command({
        name: "list",
        summary: "list the members with their IDs and URLs",
        examples: [["member list --consistency s", "also without a majority"]],
        flags: { consistency },
        load: async () => (await import("./list.ts")).list,
      }),
      command({
        name: "add",
        summary: "announce a new member, and print the settings to start it with",
        operands: "NAME",
        details:
          "A voter counts towards the majority at once, before it has started. On a terminal the command\n" +
          "asks if the cluster would then stop. A learner does not count until it is promoted.",
        examples: [["member add two --peer-urls http://10.0.0.2:2380 --learner", "the safe way"]],
        flags: {
          peerUrls,
          learner: toggle({ help: "add a learner, which replicates the data but does not vote" }),
          yes,
        },
        load: async () => (await import("./change.ts")).add,
      }),
      command({
        name: "remove",
        summary: "remove a member for good",
        operands: "MEMBER",
        details: `${byNameOrId} On a terminal it asks first.`,
        examples: [["member remove two", "its data directory cannot be used again"]],
        flags: { yes },
        load: async () => (await import("./change.ts")).remove,
      }),
      command({
        name: "replace",
        summary: "replace a member by an empty one, which gets its data from the others",
        operands: "MEMBER",
        details:
          `${byNameOrId} The member keeps its settings. It moves its old data aside\n` +
          "by itself, at once if it runs and otherwise at its next start. Its CORRUPT alarm ends.",
        examples: [["member replace two", "its disk is lost, or its data are damaged"]],
        flags: {
          peerUrls: list({
            placeholder: "URL,...",
            help: "peer URLs of the new member (default: those of the old one)",
          }),
          wait: duration({
            default: "10m",
            range: ["0s", "1d"],
            help: "how long to wait until the new member has caught up; 0s does not wait",
          }),
          yes,
        },
        load: async () => (await import("./replace.ts")).replace,
      }),
      command({
        name: "update",
        summary: "change the peer URLs of a member",
        operands: "MEMBER",
        details: byNameOrId,
        examples: [["member update two --peer-urls http://10.0.0.9:2380", "it has moved"]],
        flags: { peerUrls },
        load: async () => (await import("./change.ts")).update,
      }),
      command({
        name: "promote",
        summary: "promote a learner that has caught up to a voter",
        operands: "MEMBER",
        details: byNameOrId,
        examples: [["member promote two", "once status shows no lag"]],
        flags: {},
        load: async () => (await import("./change.ts")).promote,
      }),
    ],
  },
  command({
    name: "move-leader",
    summary: "transfer the leadership to another member",
    operands: "MEMBER",
    details: `${byNameOrId} The present leader need not be among --endpoints.`,
    examples: [["move-leader two", "before work on the leader's machine"]],
    flags: {},
    load: async () => (await import("./move-leader.ts")).moveLeader,
  }),
];
