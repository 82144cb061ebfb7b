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
        "It says what it leaves out before it writes anything.\n" +
        "It only reads Consul, and can be repeated. It obeys CONSUL_HTTP_ADDR, CONSUL_HTTP_TOKEN,\n" +
        "CONSUL_HTTP_TOKEN_FILE, CONSUL_HTTP_SSL, CONSUL_CACERT, CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY.\n" +
        "With ACLs it needs a management token, and in a store with users the role root.",
      examples: [
        ["consul import http://127.0.0.1:8500 --dry-run", "show what it would copy and leave out"],
        [
          "consul import --token-file management.txt --prune",
          "also remove what Consul does not have",
        ],
      ],
      flags: {
        tokenFile: text({ placeholder: "FILE", help: "file with the ACL token for Consul" }),
        only: list({ help: "what to copy: keys, services or acls (default: all three)" }),
        prune: toggle({
          help: "remove keys, external services and ACLs that Consul does not have",
        }),
        unchecked: toggle({
          help: "also copy what consul-esm or consul-k8s kept current, with its last status",
        }),
        dryRun: toggle({ help: "show what would be copied, and change nothing" }),
        prefix: keyPrefix({ default: "/quorate/", help: "key prefix of the agents" }),
      },
      load: async () => (await import("./import.ts")).importConsul,
    }),
  ],
};
