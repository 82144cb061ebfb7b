import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { anyone, type Route, route } from "./route.ts";

const files = [
  ["/", "index.html", "text/html"],
  ["/main.js", "main.js", "text/javascript"],
  ["/editor.js", "editor.js", "text/javascript"],
  ["/style.css", "style.css", "text/css"],
  ["/icon.svg", "icon.svg", "image/svg+xml"],
] as const;

/** Nothing inline, nothing from elsewhere, and no text that becomes markup. */
const contentPolicy = [
  "default-src 'none'",
  ...["script", "style", "img", "connect"].map((kind) => `${kind}-src 'self'`),
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join("; ");

/** The routes of the console's page, whose files are in a folder and hold no data. */
export async function siteRoutes(folder: string): Promise<readonly Route[]> {
  const routes = files.map(async ([path, name, type]) => {
    const plain = await readFile(join(folder, name));
    let packed: Buffer | undefined;
    const etag = `W/"${createHash("sha256").update(plain).digest("base64url")}"`;
    return route({
      methods: ["GET"],
      path,
      access: anyone,
      handle: ({ request: { headers }, response }) => {
        const isPacked = /\bgzip\b/.test(String(headers["accept-encoding"]));
        const isKnown = headers["if-none-match"] === etag;
        response.writeHead(isKnown ? 304 : 200, {
          "Content-Type": `${type}; charset=utf-8`,
          "Content-Security-Policy": contentPolicy,
          "Cache-Control": "no-cache",
          ETag: etag,
          Vary: "Accept-Encoding",
          ...(isPacked && { "Content-Encoding": "gzip" }),
        });
        response.end(isKnown ? undefined : isPacked ? (packed ??= gzipSync(plain)) : plain);
      },
    });
  });
  return await Promise.all(routes);
}
