import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { type PlainSettings, plainSettings } from "@quorate/platform";
import type { StoreConnection } from "./store-connection.ts";

/**
 * What an agent, an aggregator or a router tells the doctor of its installation. It has no secrets.
 */
export interface ProgramReport {
  readonly version: string;
  readonly nodeVersion: string;
  readonly settings: PlainSettings;
  /** The certificate files, each with the flag that names it. */
  readonly certificates: readonly { readonly flag: string; readonly expiresAtMillis: number }[];
}

interface ReportedOptions extends Partial<StoreConnection> {
  readonly listenTls?: { readonly certFile: string; readonly clientCaFile?: string | undefined };
}

/**
 * Returns a function that describes a program, with its certificate files as they are at each call.
 */
export function programReporter(
  version: string,
  options: ReportedOptions,
): () => Promise<ProgramReport> {
  const fixed = { version, nodeVersion: process.version, settings: plainSettings(options) };
  const { certFile, caFile, listenTls } = options;
  const readers = [
    expiryReader("cert", certFile, false),
    expiryReader("cacert", caFile, true),
    expiryReader("tls-cert-file", listenTls?.certFile, false),
    expiryReader("tls-client-ca-file", listenTls?.clientCaFile, true),
  ];
  return async () => ({
    ...fixed,
    certificates: (await Promise.all(readers.map((read) => read()))).flat(),
  });
}

/** A file of CAs lasts as long as its last one, and a chain as long as its first certificate. */
function expiryReader(
  flag: string,
  path: string | undefined,
  isCa: boolean,
): () => Promise<ProgramReport["certificates"]> {
  let known: { text: string; found: ProgramReport["certificates"] } = { text: "", found: [] };
  return async () => {
    if (path === undefined) return [];
    try {
      const text = await readFile(path, "latin1");
      const all = text === known.text ? null : text.match(/-+BEGIN CERT[^]*?END CERTIFICATE-+/g);
      const times = all
        ?.slice(0, isCa ? undefined : 1)
        // oxlint-disable-next-line no-restricted-globals -- It parses a date, and reads no clock.
        .map((pem) => Date.parse(new X509Certificate(pem).validTo));
      if (times) known = { text, found: [{ flag, expiresAtMillis: Math.max(...times) }] };
    } catch {
      // While a file cannot be used, the program goes on with the last certificate.
    }
    return known.found;
  };
}
