import { command, type Group, text, texts, toggle } from "@quorate/program";
import { rangeFlags } from "../keys/flags.ts";
import { yes } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";

const interactive = toggle({ help: "ignored; for compatibility with etcdctl" });
const askedFor =
  "The password is asked for on a terminal; otherwise it is the first line of standard input.";

const userCommands: Group<Context> = {
  name: "user",
  summary: "manage users",
  commands: [
    command({
      name: "add",
      summary: "create a user",
      operands: "NAME[:PASSWORD]",
      details: askedFor,
      examples: [
        ["user add shop < password.txt", "keeps the password out of the list of processes"],
      ],
      flags: {
        noPassword: toggle({ help: "the user signs in with a certificate only" }),
        newUserPassword: text({
          placeholder: "PASSWORD",
          help: "the password; with this flag, NAME may contain a colon",
        }),
        interactive,
      },
      load: async () => (await import("./user.ts")).add,
    }),
    command({
      name: "list",
      summary: "list the users",
      examples: [],
      flags: {},
      load: async () => (await import("./user.ts")).list,
    }),
    command({
      name: "get",
      summary: "show the roles of a user",
      operands: "NAME",
      examples: [["user get shop --detail", "all that the user may read and write"]],
      flags: { detail: toggle({ help: "also show the permissions of each role" }) },
      load: async () => (await import("./user.ts")).get,
    }),
    command({
      name: "passwd",
      summary: "change a password",
      operands: "NAME",
      details: askedFor,
      examples: [],
      flags: { interactive },
      load: async () => (await import("./user.ts")).changePassword,
    }),
    command({
      name: "grant-role",
      summary: "grant a role to a user",
      operands: "NAME ROLE",
      examples: [],
      flags: {},
      load: async () => (await import("./user.ts")).grantRole,
    }),
    command({
      name: "revoke-role",
      summary: "revoke a role from a user",
      operands: "NAME ROLE",
      examples: [],
      flags: {},
      load: async () => (await import("./user.ts")).revokeRole,
    }),
    command({
      name: "delete",
      summary: "delete a user",
      operands: "NAME",
      examples: [],
      flags: { yes },
      load: async () => (await import("./user.ts")).remove,
    }),
  ],
};

const roleCommands: Group<Context> = {
  name: "role",
  summary: "manage roles, which grant access to keys",
  commands: [
    command({
      name: "add",
      summary: "create a role",
      operands: "ROLE",
      examples: [],
      flags: {},
      load: async () => (await import("./role.ts")).add,
    }),
    command({
      name: "list",
      summary: "list the roles",
      examples: [],
      flags: {},
      load: async () => (await import("./role.ts")).list,
    }),
    command({
      name: "get",
      summary: "show the permissions of a role",
      operands: "ROLE",
      examples: [],
      flags: {},
      load: async () => (await import("./role.ts")).get,
    }),
    command({
      name: "grant-permission",
      summary: "let a role read or write a key, or a range of keys",
      operands: "ROLE ACCESS KEY [END]",
      details: "ACCESS is read, write or readwrite.",
      examples: [
        ["role grant-permission web readwrite web/ --prefix", "all keys that begin with web/"],
      ],
      flags: rangeFlags,
      load: async () => (await import("./role.ts")).grant,
    }),
    command({
      name: "revoke-permission",
      summary: "revoke a permission from a role",
      operands: "ROLE KEY [END]",
      examples: [
        ["role revoke-permission web web/ --prefix", "the range must be as it was granted"],
      ],
      flags: rangeFlags,
      load: async () => (await import("./role.ts")).revoke,
    }),
    command({
      name: "delete",
      summary: "delete a role, and revoke it from all users",
      operands: "ROLE",
      examples: [],
      flags: { yes },
      load: async () => (await import("./role.ts")).remove,
    }),
  ],
};

const appCommands: Group<Context> = {
  name: "app",
  summary: "manage the credentials of applications",
  commands: [
    command({
      name: "add",
      summary: "give an application its credentials, with just the rights that it needs",
      operands: "NAME",
      details: `If there is no user NAME, it makes one, and a folder with its profile. With --cluster the user has a
certificate, which init renews, and otherwise a password. An application that exists, or a client in the
list, only gets the rights. They are in the role app-NAME. The name of any other user is refused.`,
      examples: [
        [
          "app add cart --cluster cluster.yaml --register cart --discover",
          "on a cluster from init",
        ],
        ["app add cart --lock invoices --lead reporter", "more rights, or on any other store"],
      ],
      flags: {
        register: texts({ placeholder: "SERVICE", help: "may register instances of this service" }),
        discover: toggle({ help: "may find all services" }),
        lock: texts({ placeholder: "NAME", help: "may take this lock, and those below NAME/" }),
        lead: texts({
          placeholder: "NAME",
          help: "may campaign in this election, and those below NAME/",
        }),
        rules: toggle({ help: "may follow the metric rules" }),
        read: texts({ placeholder: "PREFIX", help: "may read the keys that begin so" }),
        write: texts({ placeholder: "PREFIX", help: "may read and write the keys that begin so" }),
        cluster: text({
          placeholder: "FILE",
          help: "the list of hosts of quoratectl init, to which it is added",
        }),
        out: text({
          placeholder: "DIRECTORY",
          help: "the folder for the profile (default NAME); with --cluster, the cluster's folder as for init",
        }),
      },
      load: async () => (await import("./app.ts")).add,
    }),
  ],
};

/** `quoratectl app`, `user`, `role` and `auth`. */
export const authCommands: ReadonlyArray<Group<Context>> = [
  appCommands,
  userCommands,
  roleCommands,
  {
    name: "auth",
    summary: "enable or disable authentication",
    commands: [
      command({
        name: "status",
        summary: "show whether authentication is enabled",
        examples: [],
        flags: {},
        load: async () => (await import("./auth.ts")).status,
      }),
      command({
        name: "enable",
        summary: "reject clients that have not signed in",
        details: "The user root must exist. It gets the role root if it lacks it.",
        examples: [],
        flags: { yes },
        load: async () => (await import("./auth.ts")).enable,
      }),
      command({
        name: "disable",
        summary: "let every client do everything",
        examples: [["auth disable --user root", "users and roles stay, but have no effect"]],
        flags: { yes },
        load: async () => (await import("./auth.ts")).disable,
      }),
    ],
  },
];
