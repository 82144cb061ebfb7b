import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ConsulApiOptions } from "@quorate/consul-api";
import { decodeSecret, type Logger, messageOf, Reloadable } from "@quorate/platform";
import type { AgentOptions } from "./options.ts";

/**
 * How an agent checks tokens, by its flags and files. @throws If the default token cannot be read.
 */
export function tokenOptionsOf(options: AgentOptions, logger: Logger): ConsulApiOptions {
  const { dataDir, defaultTokenFile, user, certFile } = options;
  // An agent with a directory serves its host before it has reached the store, which would tell it.
  const mark = dataDir === undefined ? undefined : join(dataDir, "checks-tokens");
  return {
    aclRoot: `${options.prefix}acl/`,
    defaultToken: defaultTokenFile && followToken(defaultTokenFile, logger),
    defaultPolicy: options.aclDefaultPolicy,
    hasKeyListPolicy: options.aclEnableKeyListPolicy,
    mayHaveUsers:
      mark === undefined || existsSync(mark) || user !== undefined || certFile !== undefined,
    onEnforcing: (isEnforcing) => {
      logger.info(
        isEnforcing
          ? "tokens are checked"
          : "tokens are not checked: every caller may do everything",
      );
      try {
        if (mark !== undefined && isEnforcing) writeFileSync(mark, "", { flush: true });
        else if (mark !== undefined) rmSync(mark, { force: true });
      } catch (error) {
        logger.error("cannot note in --data-dir whether tokens are checked", {
          error: messageOf(error),
        });
      }
    },
  };
}

/** The token in a file; the last one while the file cannot be read. */
function followToken(path: string, logger: Logger): () => string {
  const read = (): string => {
    try {
      return decodeSecret(readFileSync(path));
    } catch (cause) {
      throw new Error(`Cannot read --default-token-file: ${messageOf(cause)}`, { cause });
    }
  };
  const token = new Reloadable(read, (error) =>
    logger.warn("the former default token stays in use", { error }),
  );
  return () => token.reload();
}
