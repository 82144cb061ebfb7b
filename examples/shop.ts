/** One pod of a web shop, with metrics as prom-client makes them. */
import { createServer } from "node:http";
import { Counter, Gauge, register } from "prom-client";

const [pod = "shop-0", port = "8080"] = process.argv.slice(2);
/** Requests a second: customers look more often than they buy. */
const rates = { "/products": 60, "/orders": 20 };
const requests: Counter = new Counter({
  name: "http_requests_total",
  help: "Requests by route and pod.",
  labelNames: ["route", "pod"],
  // The load follows the clock, so it stays steady on a busy machine.
  collect: () => {
    requests.reset();
    for (const [route, rate] of Object.entries(rates))
      requests.inc({ route, pod }, Math.floor(rate * process.uptime()));
  },
});
const carts: Gauge = new Gauge({
  name: "carts_open",
  help: "Carts that customers are filling, by pod.",
  labelNames: ["pod"],
  collect: () => carts.set({ pod }, Math.round(100 + 20 * Math.sin(process.uptime() / 5))),
});

const server = createServer((_request, response) => {
  register.metrics().then(
    (text) => response.setHeader("content-type", register.contentType).end(text),
    () => response.destroy(),
  );
});
server.listen(Number(port), "127.0.0.1", () => console.log(`serving ${pod} on port ${port}`));
process.once("SIGTERM", () => process.exit(0));
