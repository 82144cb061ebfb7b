import { command, type Group, count, text, toggle } from "@quorate/program";
import type { Context } from "../program/context.ts";

const memberFlags = {
  "data-dir": text({ placeholder: "DIRECTORY", help: "the new member's data directory" }),
  "wal-dir": text({
    placeholder: "DIRECTORY",
    help: "the new member's WAL directory",
  }),
  name: text({ placeholder: "NAME", help: "name of the member (default: default)" }),
  "initial-cluster": text({
    placeholder: "NAME=URL,...",
    help: "all members of the new cluster (default: this one alone)",
  }),
  "initial-cluster-token": text({
    placeholder: "TEXT",
    help: "keeps the new cluster apart from the old one (default etcd-cluster)",
  }),
  "initial-advertise-peer-urls": text({
    placeholder: "URL,...",
    help: "peer URLs of this member (default http://localhost:2380)",
  }),
};

/** `quoratectl snapshot`: copies of everything that a store holds. */
export const snapshotCommands: Group<Context> = {
  name: "snapshot",
  summary: "save, check and restore backups of the store",
  commands: [
    command({
      name: "save",
      summary: "save a snapshot, while the cluster works",
      operands: "FILE",
      details:
        "Of several --endpoints, the member with the newest data is asked. FILE is replaced only once\n" +
        "the snapshot is complete, checked and on disk. Only its owner can read it.",
      examples: [["snapshot save backup.db", "all keys, leases and users at one revision"]],
      flags: {},
      load: async () => (await import("./save.ts")).save,
    }),
    command({
      name: "status",
      summary: "check a snapshot, and show its revision and its number of keys",
      operands: "FILE",
      examples: [["snapshot status backup.db", "fails if the file is damaged"]],
      flags: {},
      load: async () => (await import("./status.ts")).status,
    }),
    command({
      name: "restore",
      summary: "make the data directory of a new member from a snapshot",
      operands: "FILE",
      details:
        "Takes what snapshot save has written, of Quorate or of etcd 3.4 and later. For a\n" +
        "cluster, run it once for each member with the same file and the same --initial-cluster, then\n" +
        "start the members with the same flags. The revision jumps ahead, equally on all members, so that\n" +
        "fencing tokens keep growing, and running watches end instead of missing changes. To restore a file\n" +
        "a second time, give a --bump-revision that passes what the cluster has reached since.",
      examples: [
        ["snapshot restore backup.db --data-dir /var/lib/quorate", "a single member"],
        [
          "snapshot restore backup.db --data-dir data --bump-revision 0",
          "keep the revision and the history, if nothing was written after the snapshot",
        ],
      ],
      flags: {
        ...memberFlags,
        "skip-hash-check": toggle({
          help: "accept a file without a checksum, such as etcd's member/snap/db",
        }),
        "bump-revision": count({
          min: 0,
          help: "add this to the revision, and drop the history; 0 keeps both (default: a billion or more)",
        }),
        "mark-compacted": toggle({
          help: "for compatibility with etcdutl; implied unless --bump-revision is 0",
        }),
        "initial-memory-map-size": text({
          placeholder: "BYTES",
          help: "ignored; for compatibility with etcdutl",
        }),
        timeout: text({ placeholder: "DURATION", help: "ignored; for compatibility with etcdutl" }),
      },
      load: async () => (await import("./restore.ts")).restore,
    }),
  ],
};
