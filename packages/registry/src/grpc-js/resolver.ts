import * as ownGrpc from "@grpc/grpc-js";
import type { ChannelOptions, experimental, ServiceConfig } from "@grpc/grpc-js";
import { serviceTopic, type Catalog } from "../catalog.ts";
import { NoInstanceError, preferZone } from "../picker.ts";
import { hasTags, type Instance, weightOf } from "../views.ts";
import {
  policyName,
  registerBalancer,
  type GrpcModule,
  type WeightedEndpoint,
} from "./balancer.ts";

/** Options of {@link registerResolver}. */
export interface ResolverOptions {
  /** Each catalog needs a scheme of its own. @default "quorate" */
  readonly scheme?: string;
  /** Your `@grpc/grpc-js`, 1.14 or later, if it is another copy than ours. @default ours */
  readonly grpc?: GrpcModule;
}

interface Target {
  readonly service: string;
  readonly tags: readonly string[];
  /** The preferred zone; empty for none. */
  readonly zone: string;
}

/**
 * Lets gRPC clients that are created from now on dial `quorate:///web` or
 * `quorate:///web?tag=v2&zone=a`. Their constructor throws a TypeError for a malformed target.
 *
 * @param catalog - The caller starts and closes it.
 */
export function registerResolver(catalog: Catalog, options: ResolverOptions = {}): void {
  const { scheme = "quorate", grpc = ownGrpc } = options;
  if (!("statusOrFromValue" in grpc.experimental))
    throw new TypeError("Cannot register the resolver: it needs @grpc/grpc-js 1.14 or later");
  registerBalancer(grpc);
  grpc.experimental.registerResolver(
    scheme,
    class extends CatalogResolver {
      static getDefaultAuthority(uri: experimental.GrpcUri): string {
        const { service } = parseTarget(uri);
        // grpc-js connects only with a valid host name. No certificate is valid for the substitute.
        const isHost = /^[\w.-]+$/.test(service) && URL.canParse(`http://${service}`);
        return isHost ? service : "service.invalid";
      }

      constructor(
        uri: experimental.GrpcUri,
        listener: experimental.ResolverListener,
        channel: ChannelOptions,
      ) {
        super(catalog, parseTarget(uri), toServiceConfig(channel), listener);
      }
    },
  );
}

/** Reports the endpoints of a service to one channel whenever they change. */
class CatalogResolver implements experimental.Resolver {
  readonly #catalog: Catalog;
  readonly #target: Target;
  readonly #config: ServiceConfig;
  readonly #listener: experimental.ResolverListener;
  #unsubscribe: (() => void) | undefined;
  #reported: string | undefined;

  constructor(
    catalog: Catalog,
    target: Target,
    config: ServiceConfig,
    listener: experimental.ResolverListener,
  ) {
    this.#catalog = catalog;
    this.#target = target;
    this.#config = config;
    this.#listener = listener;
  }

  updateResolution(): void {
    // The listener must not be called from here, nor throw into the catalog.
    const report = (): void => queueMicrotask(() => this.#report());
    this.#unsubscribe ??= this.#catalog.subscribe(serviceTopic(this.#target.service), report);
    report();
  }

  /**
   * Stops reporting. grpc-js also calls this when the channel goes idle, and resolves again later.
   */
  destroy(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
    this.#reported = undefined;
  }

  #report(): void {
    if (this.#unsubscribe === undefined) return;
    const { service, tags } = this.#target;
    const endpoints = endpointsOf(this.#catalog, this.#target);
    const error =
      endpoints.length === 0 ? new NoInstanceError(this.#catalog, service, tags) : undefined;
    const note = error?.message ?? `service "${service}"`;
    const result = JSON.stringify([endpoints, note]);
    if (result === this.#reported) return;
    this.#reported = result;
    // Only our policy fails calls when the list is empty: pick_first would keep its connection, and
    // round_robin would let calls wait.
    const config = error
      ? { ...this.#config, loadBalancingConfig: [{ [policyName]: {} }] }
      : this.#config;
    this.#listener({ ok: true, value: endpoints }, {}, { ok: true, value: config }, note);
  }
}

/** Instances with the same address make one endpoint, with the sum of their weights. */
function endpointsOf(catalog: Catalog, { service, tags, zone }: Target): WeightedEndpoint[] {
  const endpoints = new Map<string, WeightedEndpoint>();
  const usable = catalog
    .service(service)
    .available.filter((instance) => addressOf(instance).port !== 0 && hasTags(instance, tags));
  for (const instance of preferZone(usable, zone)) {
    const { address, port } = addressOf(instance);
    const host = address || instance.address;
    const key = `${host}:${port}`;
    const weight = weightOf(instance) + (endpoints.get(key)?.weight ?? 0);
    endpoints.set(key, { addresses: [{ host, port }], weight });
  }
  return [...endpoints.values()];
}

function addressOf({ definition }: Instance): { readonly address: string; readonly port: number } {
  return definition.taggedAddresses["grpc"] ?? definition;
}

function parseTarget(uri: experimental.GrpcUri): Target {
  const [name = "", ...rest] = uri.path.split("?");
  const query = new URLSearchParams(rest.join("?"));
  const tags = query.getAll("tag");
  if (
    !uri.authority &&
    name !== "" &&
    !name.startsWith("/") &&
    tags.length + Number(query.has("zone")) === query.size &&
    !tags.includes("")
  ) {
    try {
      return { service: decodeURIComponent(name), tags, zone: query.get("zone") ?? "" };
    } catch {
      // A stray "%".
    }
  }
  throw new TypeError(
    `Cannot resolve "${ownGrpc.experimental.uriToString(uri)}": expected ${uri.scheme}:///SERVICE, ` +
      "percent-encoded, with no parameters other than tag=TAG and one zone=ZONE",
  );
}

/**
 * The channel's own service config, which grpc-js has validated, with our policy as the default. A
 * resolver's config replaces that of the channel, so its retries and timeouts must be carried over.
 */
function toServiceConfig(channel: ChannelOptions): ServiceConfig {
  const given = JSON.parse(channel["grpc.service_config"] || "{}") as Partial<ServiceConfig>;
  const { loadBalancingConfig = [], loadBalancingPolicy = policyName, methodConfig = [] } = given;
  return {
    ...given,
    loadBalancingConfig: [...loadBalancingConfig, { [loadBalancingPolicy]: {} }],
    methodConfig: methodConfig.map((method) => {
      const text: unknown = method.timeout;
      const timeout = typeof text === "string" && ownGrpc.experimental.parseDuration(text);
      return timeout ? { ...method, timeout } : method;
    }),
  };
}
