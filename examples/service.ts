/**
 * An Express service: it registers, stays registered, calls its peers by name, and drains when it
 * is stopped.
 *
 *     node examples/service.ts web web-1
 */
import { once } from "node:events";
import express from "express";
import { join } from "quorate-client";

const [service = "web", id = "web-1"] = process.argv.slice(2);
const ttlSeconds = Number(process.env["TTL"] ?? "10");
const stopped = Promise.race([once(process, "SIGTERM"), once(process, "SIGINT")]);

const web = express();
const server = web.listen(0, "127.0.0.1");
web.get("/id", (_request, response) => void response.send(id));
await using app = await join({ service, id, server, ttlSeconds, metadata: { version: "1.0.0" } });
console.log(`registered ${id} at ${app.registration?.instance.address}`);

const response = await app.fetch(`http://${service}/id`);
console.log(`called ${await response.text()}`);
await stopped;
