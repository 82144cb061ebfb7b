/** What the witnesses on Quorate's own client share. */
import { type Client, connectToStore } from "@quorate/client";
import { now } from "../journal.ts";

/** A client with the variables that `runClient` sets. It follows changes of their files. */
export function connectAsEtcdctl(): Client {
  const variable = (suffix: string): string => process.env[`ETCDCTL_${suffix}`] ?? "";
  const [user = "", password = ""] = variable("USER").split(":");
  const caFile = variable("CACERT");
  const certFile = variable("CERT");
  const keyFile = variable("KEY");
  return connectToStore(
    { endpoints: variable("ENDPOINTS").split(","), caFile, certFile, keyFile },
    user === "" ? {} : { auth: { user, password } },
  );
}

/** Prints an entry for the journal. */
export function record(kind: string, fields: object): void {
  console.log(JSON.stringify({ at: now(), kind, ...fields }));
}
