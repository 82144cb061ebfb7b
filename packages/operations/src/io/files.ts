import { readFile } from "node:fs/promises";
import { systemReason } from "@quorate/platform";
import { OperationError } from "./operation-error.ts";

/** Reads a whole file. @throws {@link OperationError} `io`, with the system's reason. */
export async function readBytes(path: string): Promise<Uint8Array> {
  try {
    return await readFile(path);
  } catch (error) {
    throw new OperationError("io", `Cannot read "${path}": ${reasonOf(error)}`, error);
  }
}

/**
 * The reason for a failed system call, such as "no such file or directory", without Node's wording.
 */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const isSystemError = "code" in error && !(error instanceof OperationError);
  return isSystemError ? systemReason(String(error.code)) : error.message;
}
