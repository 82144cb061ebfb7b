import { choice, command, count, type Node, text, toggle } from "@quorate/program";
import { datacenter } from "../acl/commands.ts";
import { yes } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { delFlags, getFlags, hex, putFlags, revision } from "./flags.ts";
import { deletedIn } from "./revisions.ts";

/** The commands for keys. They are top-level commands, as in etcdctl. */
export const keyCommands: ReadonlyArray<Node<Context>> = [
  command({
    name: "get",
    summary: "print a key, or a range of keys, with the values",
    operands: "KEY [END]",
    details:
      "END is the first key after the range. A range of any size is read at one revision. In a pipe or\n" +
      "a file the bytes are exact; on a terminal, control characters are escaped.",
    examples: [
      ["get config/ --prefix", "all keys that begin with config/"],
      ["get config/limit --rev 41 --print-value-only", "an earlier value"],
      ["get logo --raw > logo.png", "a value, byte for byte"],
    ],
    flags: getFlags,
    load: async () => (await import("./get.ts")).get,
  }),
  command({
    name: "put",
    summary: "write a key",
    operands: "KEY [VALUE]",
    details: "Without VALUE, standard input is the value, byte for byte.",
    examples: [
      ["put config/limit 10", "a short value"],
      ["put logo < logo.png", "a file"],
      ["put offset -- -5", "a value that begins with a hyphen"],
    ],
    flags: putFlags,
    load: async () => (await import("./put.ts")).put,
  }),
  command({
    name: "del",
    summary: "delete a key, or a range of keys, and print how many",
    operands: "KEY [END]",
    details:
      "On a terminal it asks before it deletes a range. A script needs --yes only for an empty KEY,\n" +
      "which means all keys of the store.",
    examples: [["del sessions/ --prefix", "all keys that begin with sessions/"]],
    flags: { ...delFlags, yes },
    load: async () => (await import("./del.ts")).del,
  }),
  command({
    name: "txn",
    summary: "run a transaction from standard input",
    details:
      "The input has three parts, each ended by an empty line: comparisons, the steps if all of them\n" +
      'hold, and the steps otherwise. A comparison is such as value("k") = "v", with value, version,\n' +
      "create, mod or lease, and =, !=, < or >. A step is get, put or del with its flags. In double\n" +
      "quotes, \\n and \\xff are escapes. It prints SUCCESS or FAILURE, and exits with 0 for both.",
    examples: [["txn < change.txt", "all of the steps happen at one revision"]],
    flags: {
      interactive: toggle({ short: "i", help: "print a prompt before each part" }),
      hex,
      yes,
    },
    load: async () => (await import("./txn.ts")).txn,
  }),
  command({
    name: "watch",
    summary: "print the changes of a key, or a range of keys, as they happen",
    operands: "KEY [END] [COMMAND...]",
    details:
      "It goes on after the loss of a member, without a gap. A COMMAND after -- runs for each change,\n" +
      "with ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and ETCD_WATCH_VALUE; the last\n" +
      "three are in quotes. If it fails, the watch ends.",
    examples: [
      ["watch config/ --prefix --rev 41", "the history since revision 41, and what follows"],
      ["watch config/ --prefix -- systemctl reload nginx", "act on each change"],
    ],
    flags: {
      prefix: toggle({ help: "all keys that begin with KEY" }),
      rev: revision("begin with the changes of this revision"),
      prevKv: toggle({ help: "print the key and value before each change too" }),
      progressNotify: toggle({ help: "print the revision now and then while nothing changes" }),
      hex,
    },
    load: async () => (await import("./watch.ts")).watch,
  }),
  command({
    name: "tree",
    summary: "show keys as folders, with the number of keys in each",
    operands: "[PREFIX]",
    examples: [["tree --depth 2", "what the store holds"]],
    flags: {
      depth: count({ help: "levels to show (default: all)" }),
      rev: revision("read the keys at this revision"),
    },
    load: async () => (await import("./tree.ts")).tree,
  }),
  command({
    name: "export",
    summary: "write all keys, or those with a prefix, in the form that import reads",
    operands: "[PREFIX]",
    details:
      "The keys are read at one revision, and written as one JSON object a line. Users, leases and\n" +
      "history are not part of it: see snapshot save.",
    examples: [
      ["export config/ -f config.jsonl", "a copy of some keys"],
      ["export config/ --rev 41 -f before.jsonl", "the keys as they were before a mistake"],
    ],
    flags: {
      rev: revision("read the keys at this revision"),
      deletedIn: deletedIn("read only the keys that this revision, or FIRST-LAST, has deleted"),
      file: text({
        short: "f",
        placeholder: "FILE",
        help: "write to this file instead of standard output",
      }),
    },
    load: async () => (await import("./export.ts")).exportKeys,
  }),
  command({
    name: "import",
    summary: "write the keys of an export, or those of them with a prefix",
    operands: "FILE [PREFIX]",
    details:
      "FILE may be - for standard input. Before it replaces or deletes a key, it lists the changes and\n" +
      "asks; a script needs --yes for that. It stops at a key that somebody changes meanwhile. A key\n" +
      "that had a lease gets it again, and is left out if the lease does not exist.",
    examples: [
      ["import config.jsonl --dry-run", "what would change"],
      ["import before.jsonl --keep-existing", "create the keys that are missing"],
      ["import config.jsonl --prune --yes", "make the exported prefix equal to the file"],
    ],
    flags: {
      dryRun: toggle({ help: "list the changes, and make none" }),
      keepExisting: toggle({ help: "only create keys that are missing" }),
      prune: toggle({ help: "delete keys with the exported prefix that the file does not have" }),
      withoutLeases: toggle({ help: "write keys that had a lease as permanent ones" }),
      yes,
    },
    load: async () => (await import("./import.ts")).importKeys,
  }),
  command({
    name: "restore",
    summary: "bring back the keys with a prefix from a revision, a backup or old data",
    operands: "PREFIX",
    details:
      "It undoes one deletion, while the cluster serves. If it is not certain which one you mean, it\n" +
      "changes nothing, fails, and lists the deletions, each with the command that undoes it.\n" +
      "Keys that were written or deleted again since, and keys with a lease, stay as they are unless a\n" +
      "flag says otherwise; locks and sessions always do. It asks first, and can be repeated.\n" +
      "It needs the role root. To restore a whole cluster, see recover and snapshot restore.",
    examples: [
      ["restore config/", "list the deletions that the history has"],
      ["restore config/ --deleted-in 42", "undo the deletion in revision 42"],
      ["restore config/ --deleted-in 42-57", "undo a script that deleted key by key"],
      ["restore config/ --backup backup.db --overwrite --dry-run", "what differs from a backup"],
      ["restore shop/ --old-data /var/lib/quorate/old-1798761600", "keys that a recovery has lost"],
    ],
    flags: {
      deletedIn: deletedIn("undo the deletions of this revision, or of FIRST-LAST"),
      rev: revision("take the keys of this revision, and undo the deletion in the next"),
      backup: text({
        placeholder: "FILE",
        help: "take the keys of this snapshot, or of this export named *.jsonl",
      }),
      oldData: text({
        placeholder: "DIR",
        help: "take the keys of this folder old-SECONDS, by way of a temporary copy",
      }),
      oldWalDir: text({ placeholder: "DIR", help: "its log, if the member had --wal-dir" }),
      deletedEarlier: toggle({
        help: "bring back the source's keys that went missing before the history begins",
      }),
      overwrite: toggle({ help: "undo all writes and deletions of the source's keys since" }),
      prune: toggle({ help: "also delete keys with the prefix that the source does not have" }),
      leases: choice(["skip", "attach", "drop"], {
        default: "skip",
        help: "leave keys with a lease alone, give them their lease again if it exists, or make them permanent",
      }),
      datacenter,
      dryRun: toggle({ help: "list the differences, and change nothing" }),
      yes,
    },
    load: async () => (await import("./restore.ts")).restoreKeys,
  }),
];
