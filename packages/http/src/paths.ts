import { HttpError } from "./http-error.ts";

/** Decodes the escapes in a part of a path. @throws {@link HttpError} 400 for a malformed one. */
export function decodePath(part: string): string {
  try {
    return part.includes("%") ? decodeURIComponent(part) : part;
  } catch {
    throw malformedPathError();
  }
}

/** The refusal of a path with a malformed escape. */
export function malformedPathError(): HttpError {
  return new HttpError(400, "The path is not URL-encoded");
}
