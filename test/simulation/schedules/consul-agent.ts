/** An agent whose Consul API is called without sockets. */
import { EventEmitter } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { ConsulApi, type ConsulApiOptions } from "@quorate/consul-api";
import { createRouter, guardOf } from "@quorate/http";
import { Catalog, LocalNode, type LocalNodeOptions } from "@quorate/registry";
import type { ClientMachine } from "../world/client-machine.ts";
import type { Machine } from "../world/machine.ts";
import type { Stage } from "./stage.ts";

/** What a client of Consul's API gets. */
export interface Reply {
  readonly status: number;
  readonly index: number;
  readonly text: string;
}

/** A running agent. */
export interface ConsulAgent {
  readonly machine: ClientMachine;
  /** @param path - Below `/v1/`. @param body - Sent as JSON, unless it is text. */
  readonly call: (method: string, path: string, body?: unknown) => Promise<Reply>;
  /** Cuts it off from all members. @returns Ends that. */
  readonly cutOff: () => () => void;
}

/** Made beforehand, as it asks for the name of the real host. */
const guard = guardOf({ listenHost: "127.0.0.1" });

/** Starts an agent that knows these members. */
export async function startConsulAgent(
  stage: Stage,
  options: Omit<LocalNodeOptions, "address"> & ConsulApiOptions,
  members: readonly Machine[],
): Promise<ConsulAgent> {
  const machine = stage.client(...members);
  const catalog = new Catalog(machine.client, { isPartial: true });
  const node = new LocalNode(catalog, { ...options, address: options.name });
  const api = new ConsulApi(node, options);
  const router = createRouter([api.table], { guard });
  await catalog.start();
  // As the agent does it.
  const started = node.start().then(() => api.start());
  await (catalog.isStale ? api.startReading() : started);
  return {
    machine,
    call: (method, path, body = "") =>
      new Promise((resolve) => {
        const text = typeof body === "string" ? body : JSON.stringify(body);
        const request = Object.assign(Readable.from([Buffer.from(text)]), {
          ...{ method, url: `/v1/${path}`, headers: { host: "127.0.0.1" } },
          socket: new EventEmitter(),
        }) as unknown as IncomingMessage;
        machine.timers.run(() => router(request, responseTo(request, resolve)));
      }),
    cutOff: () => {
      const only = { clientName: machine.name };
      const ends = members.map(({ address }) => stage.world.clients.cut(address, only));
      return () => ends.forEach((end) => end());
    },
  };
}

/** The key in the response to a read of one; undefined if there is none. */
export function pairOf({ status, text }: Reply): { value: string; session: string } | undefined {
  if (status !== 200) return undefined;
  const [{ Value, Session = "" }] = JSON.parse(text);
  return { value: atob(Value ?? ""), session: Session };
}

function responseTo(req: IncomingMessage, onEnd: (reply: Reply) => void): ServerResponse {
  let status = 0;
  let index = 0;
  const response = {
    req,
    hasHeader: () => false,
    setHeader: () => response,
    writeHead: (code: number, headers: unknown) => {
      status = code;
      if (Array.isArray(headers)) index = Number(headers[headers.indexOf("X-Consul-Index") + 1]);
      return response;
    },
    end: (body: string | Uint8Array = "") =>
      onEnd({ status, index, text: Buffer.from(body).toString() }),
  };
  return response as unknown as ServerResponse;
}
