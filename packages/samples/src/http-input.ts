import { InputError } from "./input-error.ts";
import type { Input, InputFormat, PackedInput } from "./sample-sink.ts";
import { unpack } from "./unpack.ts";

/** An HTTP request that carries samples, with its body still compressed. */
export interface HttpRequest {
  readonly method: string;
  /** The URL's path, which may include a query string. */
  readonly path: string;
  /** The headers, with names in lower case as Node provides them. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body: Uint8Array;
  /** The sender's address, such as `10.0.0.7`. */
  readonly source: string;
  readonly receivedMillis: number;
}

/**
 * The maximum size of a request body, compressed or decompressed. Prometheus sends about 500 KB at
 * a time.
 */
export const maxInputBytes: number = 64 * 1024 * 1024;

/** The protocols in which samples arrive over HTTP. The URL's path selects the protocol. */
export type InputProtocol = "remote-write" | "otlp" | "m3";

const protocols: Readonly<Record<string, InputProtocol>> = {
  "/api/v1/write": "remote-write", // Prometheus
  "/api/v1/prom/remote/write": "remote-write", // M3
  "/api/v1/otlp/v1/metrics": "otlp", // Prometheus
  "/v1/metrics": "otlp", // OpenTelemetry's collector
  "/api/v1/json/write": "m3",
};

/** The URL paths that accept samples. */
export const inputPaths: readonly string[] = Object.keys(protocols);

/** Returns the protocol of a URL path; undefined if the path accepts no samples. */
export function inputProtocol(path: string): InputProtocol | undefined {
  if (Object.hasOwn(protocols, path)) return protocols[path];
  const bare = path.replace(/\?.*$/s, "").replace(/(?<=.)\/$/, "");
  return Object.hasOwn(protocols, bare) ? protocols[bare] : undefined;
}

/**
 * Decompresses an HTTP request and detects its format. The samples are validated later, by
 * `readInput`.
 *
 * @throws {@link InputError} with the HTTP status to respond with.
 */
export function httpInput(request: HttpRequest): Input {
  const input = packedHttpInput(request);
  return { ...input, bytes: input.bytes ?? unpack(request.body, "snappy", maxInputBytes) };
}

/**
 * Works like {@link httpInput}, but leaves a remote write body compressed for `readBatch` to
 * decompress.
 */
export function packedHttpInput(request: HttpRequest): PackedInput {
  const { method, path, body, source, receivedMillis } = request;
  const protocol = inputProtocol(path);
  if (protocol === undefined) {
    const paths = inputPaths.join(", ");
    throw new InputError("samples", `"${path}" accepts no samples, expected ${paths}`, {
      status: 404,
    });
  }
  if (method !== "POST" && method !== "PUT") {
    throw new InputError("samples", `the method is ${method}, expected POST`, { status: 405 });
  }
  const format = formatOf(protocol, headerOf(request, "content-type"));
  // Early remote write senders compress with Snappy without sending `content-encoding`.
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

/**
 * Parses the header `X-Scope-OrgID`; undefined if it is missing or empty.
 *
 * @throws {@link InputError} if the value is not a valid tenant id.
 */
export function parseTenant(header: HttpRequest["headers"][string]): string | undefined {
  const tenant = String(header ?? "").trim();
  if (tenant === "") return undefined;
  if (/^[\w!.*'()-]{1,150}$/.test(tenant)) return tenant;
  const right = "one tenant, of up to 150 letters, digits and !-_.*'()";
  const shown = JSON.stringify(tenant.slice(0, 200));
  throw new InputError("samples", `X-Scope-OrgID is ${shown}, expected ${right}`);
}

/** Returns a header's value, trimmed and in lower case; empty if the header is missing. */
export function headerOf({ headers }: Pick<HttpRequest, "headers">, name: string): string {
  return String(headers[name] ?? "")
    .trim()
    .toLowerCase();
}

function formatOf(protocol: InputProtocol, contentType: string): InputFormat {
  if (protocol === "remote-write" && contentType === "application/x-protobuf")
    return "prometheus-1";
  const [type = "", ...parameters] = contentType.split(";").map((part) => part.trim());
  const reject = (expected: string): never => {
    const problem = `content-type is "${contentType}", expected ${expected}`;
    throw new InputError("samples", problem, { status: 415 });
  };
  switch (protocol) {
    case "remote-write": {
      const version1 = "prometheus.writerequest";
      const version2 = "io.prometheus.write.v2.request";
      const message = parameters.find((one) => one.startsWith("proto="))?.slice(6) ?? version1;
      if (type === "" || type === "application/x-protobuf") {
        if (message === version1) return "prometheus-1";
        if (message === version2) return "prometheus-2";
      }
      const proto = "prometheus.WriteRequest or proto=io.prometheus.write.v2.Request";
      return reject(`application/x-protobuf, with proto=${proto}`);
    }
    case "otlp":
      if (type === "application/json") return "otlp-json";
      if (type === "application/x-protobuf") return "otlp";
      return reject("application/x-protobuf or application/json");
    case "m3":
      // Accept any content type: M3 ignores it, and its curl examples send the type of HTML forms.
      return "m3";
  }
}
