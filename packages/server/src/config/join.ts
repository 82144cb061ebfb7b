/** The settings of `--join`. */
import { readFileSync } from "node:fs";
import { codeOf, decodeSecret, systemReason } from "@quorate/platform";
import type { TlsSettings } from "../tls/tls-settings.ts";
import type { Setting } from "./setting.ts";
import type { TextReader } from "./text-reader.ts";

/** How a member finds its cluster by itself. */
export interface JoinOptions {
  /** Peer URLs of the members, sorted. */
  readonly urls: readonly string[];
  /** The secret that all members share; undefined if their certificates suffice. */
  readonly token: string | undefined;
}

const tokenLengthMin = 16;

/** Reads the flags `join` and `join-token-file`; undefined without `--join`. */
export function readJoin(
  settings: ReadonlyMap<string, Setting>,
  reader: TextReader,
  peerTls: TlsSettings | undefined,
): JoinOptions | undefined {
  const urls = reader.urls("join", false).map((url) => url.replace(/\/$/, ""));
  const tokenFile = reader.text("join-token-file");
  if (urls.length === 0) {
    if (tokenFile !== "") reader.refuse("join-token-file", "expected --join as well");
    return undefined;
  }
  const replaced = ["initial-cluster", "initial-cluster-token"];
  for (const name of replaced.filter((each) => settings.get(each)?.origin !== "default")) {
    reader.refuse(name, "--join takes its place; remove one of the two");
  }
  const isCertified =
    peerTls?.isCertificateRequired === true &&
    peerTls.trustedCaFile !== undefined &&
    [...urls, ...reader.list("listen-peer-urls")].every((url) => url.startsWith("https:"));
  if (!isCertified && tokenFile === "") {
    reader.refuse(
      "join",
      "new members must prove that they belong here; expected --join-token-file, or https peer " +
        "URLs with --peer-trusted-ca-file",
    );
  }
  const token = tokenFile === "" ? undefined : readToken(tokenFile, reader);
  return { urls: [...new Set(urls)].sort(), token };
}

function readToken(path: string, reader: TextReader): string {
  let token = "";
  try {
    token = decodeSecret(readFileSync(path)).trimStart();
  } catch (error) {
    reader.refuse("join-token-file", `cannot read it: ${systemReason(String(codeOf(error)))}`);
    return token;
  }
  if (token.length < tokenLengthMin) {
    reader.refuse(
      "join-token-file",
      `it has ${token.length} characters; expected at least ${tokenLengthMin}, such as those of "openssl rand -hex 32"`,
    );
  }
  return token;
}
