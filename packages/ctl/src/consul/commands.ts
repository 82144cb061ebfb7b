import { command, type Group, keyPrefix, list, text, toggle } from "@quorate/program";
import type { Context } from "../program/context.ts";

/** `quoratectl consul`. */
export const consulCommands: Group<Context> = {
  name: "consul",
  summary: "move from Consul",
  commands: [
    command({
      name: "import",
      summary: "copy the keys, external services, policies, roles and tokens of a running Consul",
      operands: "[URL]",
      details:
        "It only reads Consul, and can be repeated. It obeys CONSUL_HTTP_ADDR, CONSUL_HTTP_TOKEN,\n" +
        "CONSUL_HTTP_TOKEN_FILE, CONSUL_HTTP_SSL, CONSUL_CACERT, CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY.\n" +
        "With ACLs it needs a management token, and in a store with users the role root.",
      examples: [
        ["consul import http://127.0.0.1:8500 --dry-run", "what it would copy and leave out"],
        [
          "consul import --token-file management.txt --prune",
          "also remove what Consul does not have",
        ],
      ],
      flags: {
        tokenFile: text({ placeholder: "FILE", help: "with the token for Consul" }),
        only: list({ help: "some of keys, services and acls (default: all)" }),
        prune: toggle({
          help: "remove keys, external services and ACLs that Consul does not have",
        }),
        dryRun: toggle({ help: "change nothing" }),
        prefix: keyPrefix({ default: "/quorate/", help: "as that of the agents" }),
      },
      load: async () => (await import("./import.ts")).importConsul,
    }),
  ],
};
