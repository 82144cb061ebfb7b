import type { IncomingMessage } from "node:http";
import { HttpError, readBody } from "@quorate/http";
import { maxInputBytes } from "./http-input.ts";
import { InputError } from "./input-error.ts";

/** Reads the body of an HTTP request. @throws {@link InputError} if it exceeds `maxInputBytes`. */
export async function readHttpBody(request: IncomingMessage): Promise<Uint8Array> {
  try {
    return await readBody(request, maxInputBytes);
  } catch (error) {
    if (!(error instanceof HttpError)) throw error;
    // Drain the rest of the body, because the sender reads the response only after it has sent
    // everything.
    request.resume();
    const problem = `the request has more than ${maxInputBytes} bytes, expected fewer samples`;
    throw new InputError("samples", problem, { status: 413 });
  }
}
