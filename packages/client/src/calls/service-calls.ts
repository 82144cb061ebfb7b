/**
 * Every RPC of the API as a typed function: the request message in, the response message out.
 *
 * Compared with the bare RPCs, these choose the endpoint, add the token, enforce the deadline and
 * retry where that is safe. Keys are not namespaced. The other clients are more convenient for
 * everyday tasks.
 */
import { services } from "@quorate/api";

import { withJsonForm } from "../json-form.ts";
import type { CallableMethod } from "./method-safety.ts";
import { checkOptions, type OptionNames } from "../option-names.ts";
import { callOptionNames, type CallOptions } from "../options.ts";
import { toRequest } from "./request-fields.ts";
import type { Transport } from "./transport.ts";

/** Options of these calls. */
export interface MemberCallOptions extends CallOptions {
  /** Uses exactly this endpoint of the client, for calls about one member. @default any */
  readonly endpoint?: string;
}

/** The names of {@link MemberCallOptions}. @internal */
export const memberCallOptionNames: OptionNames<MemberCallOptions> = {
  ...callOptionNames,
  endpoint: true,
};

/**
 * The functions of one service. They return promises for single responses, iterators for streams.
 */
export type ServiceCalls<Service> = {
  readonly [
    Name in keyof Service as Service[Name] extends { readonly kind: "bidi-stream" } ? never : Name
  ]: Service[Name] extends {
    readonly kind: infer Kind;
    readonly encodeRequest: (message: infer Request) => Uint8Array;
    readonly decodeResponse: (bytes: Uint8Array) => infer Response;
  }
    ? Kind extends "server-stream"
      ? (request: Request, options?: MemberCallOptions) => AsyncGenerator<Response, void, undefined>
      : (request: Request, options?: MemberCallOptions) => Promise<Response>
    : never;
};

/** Members of the cluster: list, add, remove, update, promote. */
export type ClusterClient = ServiceCalls<typeof services.cluster>;
/**
 * Maintenance of one member: status, alarms, defragmentation, hashes, snapshot, leader transfer.
 */
export type MaintenanceClient = ServiceCalls<typeof services.maintenance>;
/** Users, roles, and enabling or disabling authentication. */
export type AuthClient = ServiceCalls<typeof services.auth>;
/** gRPC health of a member. */
export type HealthClient = ServiceCalls<typeof services.health>;
/** Elections run by the server; the recipes package runs them in the client, with fencing. */
export type ElectionServiceClient = ServiceCalls<typeof services.election>;
/** Locks run by the server. */
export type LockServiceClient = ServiceCalls<typeof services.lock>;

/** All thin clients of one transport. @internal */
export interface ServiceClients {
  readonly cluster: ClusterClient;
  readonly maintenance: MaintenanceClient;
  readonly auth: AuthClient;
  readonly health: HealthClient;
  readonly electionService: ElectionServiceClient;
  readonly lockService: LockServiceClient;
}

/** Makes the thin clients of a transport. @internal */
export function serviceClients(transport: Transport): ServiceClients {
  return {
    cluster: toCalls(transport, services.cluster),
    maintenance: toCalls(transport, services.maintenance),
    auth: toCalls(transport, services.auth),
    health: toCalls(transport, services.health),
    electionService: toCalls(transport, services.election),
    lockService: toCalls(transport, services.lock),
  };
}

type OneRequestMethod = CallableMethod<never, object> & {
  readonly requestType: string;
  readonly kind: "unary" | "server-stream";
};

function toCalls<Service extends Record<keyof Service, OneRequestMethod>>(
  transport: Transport,
  service: Service,
): ServiceCalls<Service> {
  const calls = Object.entries<OneRequestMethod>(service).map(([name, method]) => {
    const checked = (request: unknown, options: MemberCallOptions | undefined): never => {
      checkOptions(`call ${name}`, options, memberCallOptionNames);
      return toRequest(`call ${name}`, method.requestType, request) as never;
    };
    const unary = async (request: unknown, options?: MemberCallOptions): Promise<object> =>
      withJsonForm(await transport.unary(method, checked(request, options), options));
    async function* stream(request: unknown, options?: MemberCallOptions): AsyncGenerator<object> {
      for await (const each of transport.serverStream(method, checked(request, options), options))
        yield withJsonForm(each);
    }
    return [name, method.kind === "unary" ? unary : stream];
  });
  return Object.fromEntries(calls) as ServiceCalls<Service>;
}
