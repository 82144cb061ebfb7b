import { messageOf, redactUrls } from "@quorate/platform";

/**
 * The message of a failed request, without the gRPC method's path and without the secrets in URLs.
 */
export function failureReason(error: unknown): string {
  return redactUrls(messageOf(error).replace(/^\/\S+ failed: /, ""));
}
