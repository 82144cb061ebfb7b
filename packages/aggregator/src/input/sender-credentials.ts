import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import type { Client } from "@quorate/client";
import { type Access, HttpError } from "@quorate/http";
import { type Clock, codeOf, type Logger, messageOf, Reloadable } from "@quorate/platform";
import { type Settings, text } from "@quorate/program";

/**
 * The files with the credentials that senders must present. Without either file, anybody may send.
 */
export interface SenderCredentialFiles {
  /** A file with one bearer token on each line. */
  readonly senderTokenFile?: string | undefined;
  /** A file with one `user:password` on each line. */
  readonly senderPasswordFile?: string | undefined;
}

/** The flags for {@link SenderCredentialFiles}. */
export const senderSettings: Settings<Required<SenderCredentialFiles>> = {
  senderTokenFile: text({
    placeholder: "FILE",
    help: "file with one bearer token per line; senders must present one of them",
  }),
  senderPasswordFile: text({
    placeholder: "FILE",
    help: "file with one USER:PASSWORD per line; senders must present one as basic authentication",
  }),
};

/**
 * How often the files are read again. Senders drop samples after a 401, so new tokens must apply
 * soon.
 */
const readAgainMillis = 1_000;

/** Authenticates senders by a token or a password, against files that may change at run time. */
export class SenderCredentials implements Access<undefined> {
  readonly name = "senders";
  readonly #clock: Clock;
  readonly #files: readonly CredentialFile[];
  #readMillis: number;

  /** Reads the files. @throws Error if one is unreadable or invalid. */
  constructor(
    files: SenderCredentialFiles,
    { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  ) {
    this.#clock = clock;
    this.#readMillis = clock.monotonicMillis();
    const paths = [
      ["bearer", files.senderTokenFile],
      ["basic", files.senderPasswordFile],
    ] as const;
    const logFailure = (reason: string): void =>
      logger.warn("The former credentials of senders stay in use", { reason });
    this.#files = paths.flatMap(([scheme, path]) =>
      path === undefined
        ? []
        : [{ scheme, hashes: new Reloadable(() => readHashes(scheme, path), logFailure) }],
    );
  }

  /**
   * Checks the `Authorization` header of an HTTP or gRPC request.
   *
   * @returns Why the sender is rejected; undefined if it is admitted.
   */
  problemOf(authorization: string | undefined): string | undefined {
    if (this.#files.length === 0) return undefined;
    this.#readAgain();
    const [, scheme = "", value = ""] = /^(\w+) +(\S+)$/.exec(authorization ?? "") ?? [];
    const file = this.#files.find((each) => each.scheme === scheme.toLowerCase());
    if (file === undefined) {
      const expected = this.#files.map((each) => titles[each.scheme]).join(" or ");
      return `The request has no credentials that a sender may use: expected ${expected}`;
    }
    const secret = Buffer.from(value, file.scheme === "basic" ? "base64" : "latin1");
    return file.hashes.value.has(hashOf(secret))
      ? undefined
      : "The credentials are not those of a sender";
  }

  /**
   * Serves a request if its credentials are valid.
   * @throws {@link HttpError} 401, before the body is read.
   */
  admit(
    request: IncomingMessage,
    serve: (caller: undefined) => Promise<void> | void,
  ): Promise<void> | void {
    const problem = this.problemOf(request.headers.authorization);
    if (problem !== undefined) throw new HttpError(401, problem);
    return serve(undefined);
  }

  #readAgain(): void {
    const nowMillis = this.#clock.monotonicMillis();
    if (nowMillis - this.#readMillis < readAgainMillis) return;
    this.#readMillis = nowMillis;
    for (const file of this.#files) file.hashes.reload();
  }
}

/**
 * Admits senders, and callers with a ticket: the console has no sender's credentials.
 *
 * @param writer - Checks a ticket.
 */
export function sendersOrTicket(
  senders: Access<undefined>,
  writer: Access<unknown>,
): Access<undefined> {
  return {
    name: senders.name,
    admit: (request, serve) =>
      /^Ticket \w+$/.test(request.headers.authorization ?? "")
        ? writer.admit(request, () => serve(undefined))
        : senders.admit(request, serve),
  };
}

/**
 * Admits the callers that `writer` admits. A store without users admits everybody, so there a
 * caller also needs a ticket or a sender's credentials.
 */
export function trustedWriter(
  writer: Access<unknown>,
  senders: Pick<SenderCredentials, "problemOf">,
  auth: Pick<Client["auth"], "authenticate">,
): Access<unknown> {
  // Every version of the store says whether it has users to an attempt to sign in.
  const hasUsers = (): Promise<boolean> =>
    auth.authenticate({ name: "", password: "" }).then(
      () => false,
      (error: unknown) => {
        if (codeOf(error) === "authentication-failed") return true;
        if (codeOf(error) === "auth-not-enabled") return false;
        throw error;
      },
    );
  return {
    name: writer.name,
    admit: async (request, serve) => {
      const { authorization } = request.headers;
      const hasTicket = /^Ticket \w+$/.test(authorization ?? "");
      const problem = hasTicket ? undefined : senders.problemOf(authorization);
      if (problem !== undefined && (authorization === undefined || !(await hasUsers())))
        throw new HttpError(401, problem);
      await writer.admit(request, serve);
    },
  };
}

type Scheme = "bearer" | "basic";

interface CredentialFile {
  readonly scheme: Scheme;
  /** The hashes of the valid secrets. Comparing hashes keeps the timing from revealing a secret. */
  readonly hashes: Reloadable<ReadonlySet<string>>;
}

const titles = { bearer: "a bearer token", basic: "basic authentication" } as const;

function readHashes(scheme: Scheme, path: string): ReadonlySet<string> {
  const fail = (problem: string): never => {
    throw new Error(`Cannot read the credentials of senders in "${path}": ${problem}`);
  };
  let content = "";
  try {
    content = readFileSync(path, "utf8");
  } catch (error) {
    fail(messageOf(error));
  }
  const [pattern, expected] =
    scheme === "basic" ? [/^[^:]+:.+$/, "USER:PASSWORD"] : [/^[!-~]+$/, "a token without spaces"];
  const hashes = new Set<string>();
  for (const [index, line] of content
    .split("\n")
    .map((each) => each.trim())
    .entries()) {
    if (line === "" || line.startsWith("#")) continue;
    if (!pattern.test(line)) fail(`line ${index + 1} is invalid, expected ${expected}`);
    hashes.add(hashOf(Buffer.from(line)));
  }
  // A file is empty for a moment while it is rewritten, which must not lock all senders out.
  if (content === "") fail(`it is empty, expected ${expected} on each line`);
  return hashes;
}

function hashOf(secret: Uint8Array): string {
  return createHash("sha256").update(secret).digest("base64");
}
