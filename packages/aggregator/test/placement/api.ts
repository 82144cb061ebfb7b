import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";

import { createApp } from "@quorate/http";
import { PlacementStore } from "@quorate/placement";

import { SimulatedStore } from "../../../rule-store/test/simulated-store.ts";
import { placementRoutes } from "../../src/placement/http/placement-api.ts";

interface Answer {
  readonly status: number;
  /** The parsed JSON. Which fields it has depends on the request. */
  readonly body: {
    readonly status?: string;
    readonly error?: string;
    readonly version?: number;
    readonly dryRun?: boolean;
    readonly deleted?: boolean;
    readonly placement?: { readonly instances: Readonly<Record<string, object>> };
  };
}

/**
 * Starts the API on an empty simulated store. @returns A function that calls it without a socket.
 */
export function start(maxBodyBytes = 100_000) {
  const world = new SimulatedStore();
  const table = placementRoutes(new PlacementStore(world.connect()), { maxBodyBytes });
  const handle = createApp([table], { guard: { allowedHosts: ["*"], corsOrigins: [] } });
  return async (
    line: string,
    body?: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<Answer> => {
    const request = new IncomingMessage(new Socket());
    const [method = "", path = ""] = line.split(" ");
    const isWhole = path.startsWith("/api") || path.startsWith("http:");
    const url = isWhole ? path : `/api/v1/services/m3aggregator/placement${path}`;
    Object.assign(request, { method, url, headers });
    if (body !== undefined) request.push(typeof body === "string" ? body : JSON.stringify(body));
    request.push(null);
    const response = new ServerResponse(request);
    const answered = new Promise<Answer>((resolve) => {
      response.end = (text: unknown) => {
        resolve({ status: response.statusCode, body: JSON.parse(String(text)) });
        return response;
      };
    });
    handle(request, response);
    return await world.settle(answered);
  };
}

/** Instances in the form that M3's documentation uses. */
export function instances(...names: readonly string[]): readonly object[] {
  return names.map((name) => ({
    ...{ id: name, isolation_group: name, zone: "embedded", weight: 100 },
    ...{ endpoint: `${name}:6000`, hostname: name, port: 6000 },
  }));
}
