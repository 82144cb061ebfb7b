/** What the witnesses on Quorate's own client share. */
import { readFileSync } from "node:fs";
import { type Client, connect } from "@quorate/client";
import { now } from "../journal.ts";

/** A client with the variables that `runClient` sets. */
export function connectAsEtcdctl(): Client {
  const variable = (suffix: string): string => process.env[`ETCDCTL_${suffix}`] ?? "";
  const file = (suffix: string): Buffer => readFileSync(variable(suffix));
  const [user = "", password = ""] = variable("USER").split(":");
  return connect({
    endpoints: variable("ENDPOINTS"),
    tls: { ca: file("CACERT"), cert: file("CERT"), key: file("KEY") },
    ...(user === "" ? {} : { auth: { user, password } }),
  });
}

/** Prints an entry for the journal. */
export function record(kind: string, fields: object): void {
  console.log(JSON.stringify({ at: now(), kind, ...fields }));
}
