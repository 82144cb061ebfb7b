import { throughEmbeddedClient, type Method } from "@quorate/api";
import type { RpcMethod } from "@quorate/grpc";
import { checkCall } from "../calls.ts";
import { EmbeddedCallError, type Caller } from "../embedded/embedded-call.ts";
import type { ServiceContext } from "../service-context.ts";
import { toStatus } from "../status.ts";

/** Makes a unary method of the election or lock service, whose body makes calls of its own. */
export function recipe<Request, RequestInit, Response, ResponseInit>(
  context: ServiceContext,
  method: Method<"unary", Request, RequestInit, Response, ResponseInit>,
  body: (request: Request, caller: Caller) => Promise<ResponseInit>,
): RpcMethod {
  return {
    kind: "unary",
    path: method.path,
    handle: (bytes, call) => {
      const run = async (): Promise<void> => {
        checkCall(context, call, false);
        const request = method.decodeRequest(context.member.detachFromBuffer(bytes));
        call.respond([method.encodeResponse(await body(request, call))]);
      };
      run().catch((error: unknown) => call.fail(toRecipeStatus(error)));
    },
  };
}

/** The status for an error of a recipe: those of its own calls lose their code, as in etcd. */
export function toRecipeStatus(error: unknown): ReturnType<typeof toStatus> {
  if (error instanceof EmbeddedCallError) return throughEmbeddedClient(error.status);
  return toStatus(error);
}
