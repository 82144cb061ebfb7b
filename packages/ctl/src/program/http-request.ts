import { Failure } from "./failure.ts";
import { reasonOf } from "./text-file.ts";

/** Room for a million series. */
const maxBodyBytes = 256 * 1024 * 1024;

/** A request to a server other than the store. */
export interface HttpRequest {
  readonly url: URL;
  /** @default GET */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
}

/** @throws {@link Failure} if nothing answers. */
export async function request({
  url,
  ...options
}: HttpRequest): Promise<{ readonly status: number; readonly body: string }> {
  try {
    const response = await fetch(url, options);
    return { status: response.status, body: await readBody(response, url) };
  } catch (error) {
    if (error instanceof Failure) throw error;
    const isLate = error instanceof Error && error.name === "TimeoutError";
    const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
    const reason = isLate ? "it has not answered in time" : reasonOf(cause);
    throw new Failure("badConnection", `Cannot reach ${url.origin}: ${reason}`, error);
  }
}

async function readBody({ body }: Response, url: URL): Promise<string> {
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const chunk of body ?? []) {
    const bytes: Uint8Array = chunk;
    sizeBytes += bytes.length;
    if (sizeBytes > maxBodyBytes)
      throw new Failure(
        "serverError",
        `The response of ${url.origin} is larger than 256 MiB: ask for less`,
      );
    chunks.push(bytes);
  }
  return new TextDecoder().decode(Buffer.concat(chunks));
}
