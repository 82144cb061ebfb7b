import { InputError } from "./input-error.ts";
import type { Input, InputFormat, PackedInput } from "./sample-sink.ts";
import { unpack } from "./unpack.ts";

/** A request with samples, as it came in. */
export interface HttpRequest {
  readonly method: string;
  /** With or without a query. */
  readonly path: string;
  /** Names in lower case, as Node has them. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body: Uint8Array;
  /** Who sent it, such as `10.0.0.7`. */
  readonly source: string;
  readonly receivedMillis: number;
}

/** Largest body that is taken, also unpacked. Prometheus sends some 500 KB at a time. */
export const maxInputBytes: number = 64 * 1024 * 1024;

/** How samples are sent to a path. */
export type InputProtocol = "remote-write" | "otlp" | "m3";

const protocols: Readonly<Record<string, InputProtocol>> = {
  "/api/v1/write": "remote-write", // Prometheus
  "/api/v1/prom/remote/write": "remote-write", // M3
  "/api/v1/otlp/v1/metrics": "otlp", // Prometheus
  "/v1/metrics": "otlp", // OpenTelemetry's collector
  "/api/v1/json/write": "m3",
};

/** The paths that take samples. */
export const inputPaths: readonly string[] = Object.keys(protocols);

/** Which protocol a path belongs to; undefined if it takes no samples. */
export function inputProtocol(path: string): InputProtocol | undefined {
  if (Object.hasOwn(protocols, path)) return protocols[path];
  const bare = path.replace(/\?.*$/s, "").replace(/(?<=.)\/$/, "");
  return Object.hasOwn(protocols, bare) ? protocols[bare] : undefined;
}

/**
 * Unpacks a request and tells its format. Whether the samples are sound, `readInput` finds out.
 *
 * @throws {@link InputError} with the status of the response.
 */
export function httpInput(request: HttpRequest): Input {
  const input = packedHttpInput(request);
  return { ...input, bytes: input.bytes ?? unpack(request.body, "snappy", maxInputBytes) };
}

/** The same, but remote write is left in Snappy, for `readBatch` to unpack. */
export function packedHttpInput(request: HttpRequest): PackedInput {
  const { method, path, body, source, receivedMillis } = request;
  const protocol = inputProtocol(path);
  if (protocol === undefined) {
    const paths = inputPaths.join(", ");
    throw new InputError("samples", `"${path}" takes none, expected ${paths}`, { status: 404 });
  }
  if (method !== "POST" && method !== "PUT") {
    throw new InputError("samples", `the method is ${method}, expected POST`, { status: 405 });
  }
  const format = formatOf(protocol, headerOf(request, "content-type"));
  // The first senders of remote write did not say that they compress.
  const usual = protocol === "remote-write" ? "snappy" : "identity";
  const encoding = headerOf(request, "content-encoding") || usual;
  return {
    format,
    source,
    receivedMillis,
    bytes:
      encoding === usual && usual === "snappy" ? undefined : unpack(body, encoding, maxInputBytes),
    compressed: encoding === "snappy" ? body : undefined,
    tenant: parseTenant(request.headers["x-scope-orgid"]),
  };
}

/** A tenant's id as Mimir and Cortex allow it. @throws {@link InputError} */
export function parseTenant(header: HttpRequest["headers"][string]): string | undefined {
  const tenant = String(header ?? "").trim();
  if (tenant === "") return undefined;
  if (/^[\w!.*'()-]{1,150}$/.test(tenant)) return tenant;
  const right = "one tenant, of up to 150 letters, digits and !-_.*'()";
  const shown = JSON.stringify(tenant.slice(0, 200));
  throw new InputError("samples", `X-Scope-OrgID is ${shown}, expected ${right}`);
}

/** Value of a header in lower case; empty if there is none. */
export function headerOf({ headers }: Pick<HttpRequest, "headers">, name: string): string {
  return String(headers[name] ?? "")
    .trim()
    .toLowerCase();
}

function formatOf(protocol: InputProtocol, contentType: string): InputFormat {
  if (protocol === "remote-write" && contentType === "application/x-protobuf")
    return "prometheus-1";
  const [type = "", ...parameters] = contentType.split(";").map((part) => part.trim());
  const refuse = (expected: string): never => {
    const problem = `content-type is "${contentType}", expected ${expected}`;
    throw new InputError("samples", problem, { status: 415 });
  };
  switch (protocol) {
    case "remote-write": {
      const [version1, version2] = ["prometheus.writerequest", "io.prometheus.write.v2.request"];
      const message = parameters.find((one) => one.startsWith("proto="))?.slice(6) ?? version1;
      if (type === "" || type === "application/x-protobuf") {
        if (message === version1) return "prometheus-1";
        if (message === version2) return "prometheus-2";
      }
      const proto = "prometheus.WriteRequest or proto=io.prometheus.write.v2.Request";
      return refuse(`application/x-protobuf, with proto=${proto}`);
    }
    case "otlp":
      if (type === "application/json") return "otlp-json";
      if (type === "application/x-protobuf") return "otlp";
      return refuse("application/x-protobuf or application/json");
    case "m3":
      // M3 does not look at the type, and examples with curl send that of forms.
      return "m3";
  }
}
