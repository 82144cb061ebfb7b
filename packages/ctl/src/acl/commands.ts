import {
  command,
  duration,
  type Group,
  keyPrefix,
  list,
  type Setting,
  text,
} from "@quorate/program";
import { yes } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";

const prefix = keyPrefix({ default: "/quorate/", help: "key prefix of the agents" });
/** The flag `--datacenter`, which `restore` has too. */
export const datacenter: Setting<string | undefined> = text({
  placeholder: "NAME",
  help: "the agents' datacenter, if it is not dc1 or a policy lists datacenters",
});
const description = text({ help: "what it is for" });
const tokenFlags = {
  service: list({ help: "services that it may register; it may also find all others" }),
  node: list({ help: "nodes that it may change; it may also find all services" }),
  policy: list({ help: "names of its policies" }),
  role: list({ help: "names of its roles, which `consul acl role` manages" }),
  description,
  datacenter,
  prefix,
};

/** `quoratectl token` and `policy`: Consul's ACLs in the store. No command needs an agent. */
export const aclCommands: ReadonlyArray<Group<Context>> = [
  {
    name: "token",
    summary: "manage the tokens that agents accept",
    commands: [
      command({
        name: "create",
        summary: "create a token, and print its secret",
        details: "The secret is shown only this once.",
        examples: [
          ["token create --service db", "may register db, and find all services"],
          [
            "token create --policy global-management --ttl 8h",
            "may do everything for a day's work",
          ],
        ],
        flags: {
          ...tokenFlags,
          ttl: duration({
            range: ["1s", "876000h"],
            help: "how long it is valid (default: for ever)",
          }),
        },
        load: async () => (await import("./acl.ts")).createToken,
      }),
      command({
        name: "list",
        summary: "list the tokens, without their secrets",
        examples: [],
        flags: { prefix },
        load: async () => (await import("./acl.ts")).listTokens,
      }),
      command({
        name: "update",
        summary: "replace all permissions of a token with those of the flags",
        operands: "ID",
        examples: [
          ["token update anonymous --policy shop", "for requests without a token"],
          ["token update dns --policy shop", "for DNS queries, on a cluster that init has made"],
        ],
        flags: tokenFlags,
        load: async () => (await import("./acl.ts")).updateToken,
      }),
      command({
        name: "delete",
        summary: "revoke a token",
        operands: "ID",
        examples: [],
        flags: { yes, prefix },
        load: async () => (await import("./acl.ts")).deleteToken,
      }),
    ],
  },
  {
    name: "policy",
    summary: "manage policies, which give permissions to tokens",
    commands: [
      command({
        name: "put",
        summary: "create a policy, or replace its rules",
        operands: "NAME FILE",
        details: "FILE has Consul's rules, in HCL or JSON; - is standard input.",
        examples: [["policy put shop shop.hcl", "applies at once to all tokens that have it"]],
        flags: { description, datacenter, prefix },
        load: async () => (await import("./acl.ts")).putPolicy,
      }),
      command({
        name: "list",
        summary: "list the policies",
        examples: [],
        flags: { prefix },
        load: async () => (await import("./acl.ts")).listPolicies,
      }),
      command({
        name: "get",
        summary: "print the rules of a policy",
        operands: "NAME",
        examples: [],
        flags: { prefix },
        load: async () => (await import("./acl.ts")).getPolicy,
      }),
      command({
        name: "delete",
        summary: "delete a policy",
        operands: "NAME",
        examples: [],
        flags: { yes, datacenter, prefix },
        load: async () => (await import("./acl.ts")).deletePolicy,
      }),
    ],
  },
];
