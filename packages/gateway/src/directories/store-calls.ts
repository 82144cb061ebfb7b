import {
  services,
  wireErrors,
  type KeyValue,
  type Method,
  type RangeRequestInit,
  type ResponseHeader,
  type WireError,
} from "@quorate/api";
import type { HttpCaller } from "../json/http-caller.ts";
import type { RpcClient } from "../json/json-call.ts";
import { checkResponse, heapPerKey } from "../json/response-limit.ts";
import { DirectoryError } from "./directory-error.ts";

interface Headed {
  readonly header: ResponseHeader | undefined;
}

/** Name and password of a user. */
export interface Credentials {
  readonly name: string;
  readonly password: string;
}

/** How often a call is tried when users or roles are changed meanwhile. */
const maxAttempts = 10;

/** Calls the member for one client of the gateway. */
export class StoreCalls {
  readonly #client: RpcClient;
  readonly #caller: HttpCaller;
  /** Gets a token for the user whose name and password came with the request. */
  #signIn: (() => Promise<void>) | undefined;
  /** The header of the last response that had one. */
  header: ResponseHeader | undefined;

  constructor(client: RpcClient, caller: HttpCaller) {
    this.#client = client;
    this.#caller = caller;
  }

  /** Makes all further calls as a user, if users must sign in. @throws {@link DirectoryError} */
  async signIn(credentials: Credentials): Promise<void> {
    const { authStatus, authenticate } = services.auth;
    if (!(await this.#try(authStatus, {})).enabled) return;
    this.#signIn = async () => {
      this.#caller.token = (await this.#try(authenticate, credentials)).token;
    };
    await this.#signIn();
  }

  /** What there is in each of the ranges, at one moment. @throws {@link DirectoryError} */
  async read(ranges: readonly RangeRequestInit[]): Promise<readonly (readonly KeyValue[])[]> {
    const { responses } = await this.call(services.kv.txn, {
      success: ranges.map((value) => ({ request: { case: "requestRange", value } as const })),
    });
    return responses.map(({ response }) =>
      response?.case === "responseRange" ? response.value.kvs : [],
    );
  }

  /** @throws {@link DirectoryError} */
  async call<Request, RequestInit, Response extends Headed, ResponseInit>(
    method: Method<"unary", Request, RequestInit, Response, ResponseInit>,
    request: RequestInit,
  ): Promise<Response> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#try(method, request);
      } catch (error) {
        const isOld = error instanceof DirectoryError && error.reason === oldRevision;
        if (!isOld || this.#signIn === undefined || attempt === maxAttempts) throw error;
        await this.#signIn();
      }
    }
  }

  async #try<Request, RequestInit, Response extends Headed, ResponseInit>(
    method: Method<"unary", Request, RequestInit, Response, ResponseInit>,
    request: RequestInit,
  ): Promise<Response> {
    return await new Promise((resolve, reject) => {
      const requests = this.#client.open(method.path, this.#caller, {
        receive: (message) => {
          const refusal = checkResponse(method.responseType, message, heapPerKey.directories);
          if (refusal !== undefined) {
            reject(DirectoryError.of(refusal));
            return true;
          }
          const response = method.decodeResponse(message);
          this.header = response.header ?? this.header;
          resolve(response);
          return true;
        },
        end: (error) => {
          reject(DirectoryError.of(error ?? noResponse));
        },
      });
      requests.send(method.encodeRequest(request));
      requests.halfClose();
    });
  }
}

const oldRevision = wireErrors["auth-revision-old"].message;
const noResponse: WireError = { code: 14, message: "the call ended without a response" };
