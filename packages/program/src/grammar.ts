/** How values are written in all programs. Durations are `parseDuration` of `@quorate/platform`. */

/** Parses a boolean in the spellings of Go and of YAML 1.1; undefined for any other text. */
export function parseBoolean(text: string): boolean | undefined {
  if (/^(1|t|true|yes|on)$/i.test(text)) return true;
  return /^(0|f|false|no|off)$/i.test(text) ? false : undefined;
}

/** Splits a text at commas; drops white space around the items, and empty items. */
export function parseList(text: string): readonly string[] {
  return text
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}

/**
 * Parses a size such as `4096`, `64MiB` or `1.5GB`. Units are powers of 1024, as in Prometheus.
 *
 * @returns Bytes; undefined when the text is not a size.
 */
export function parseSize(text: string): number | undefined {
  const [, amount, unit = ""] = /^(\d+(?:\.\d+)?) ?(?:([kmgt])i?b?|b)?$/i.exec(text) ?? [];
  const bytes = Number(amount) * 1024 ** ["", "k", "m", "g", "t"].indexOf(unit.toLowerCase());
  const rounded = unit === "" ? bytes : Math.round(bytes);
  return Number.isSafeInteger(rounded) ? rounded : undefined;
}

/** Where a program listens. */
export interface Address {
  /** The host; empty for all interfaces. An IPv6 address has no brackets. */
  readonly host: string;
  /** 0 takes a free one. */
  readonly port: number;
}

/** Parses `host:port`, `[::1]:port` or `:port`, with or without a trailing slash. */
export function parseAddress(text: string): Address | undefined {
  const [, inBrackets, host = "", port] =
    /^(?:\[([^\]]+)\]|([^/]*)):(\d{1,5})\/?$/.exec(text) ?? [];
  return Number(port) <= 65_535 ? { host: inBrackets ?? host, port: Number(port) } : undefined;
}

/** Parses a URL with `http` or `https`; undefined for any other text. */
export function parseHttpUrl(text: string): URL | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  return url?.protocol === "http:" || url?.protocol === "https:" ? url : undefined;
}

/** The host and port of an HTTP URL. */
export function addressOf({ hostname, port, protocol }: URL): Address {
  const usual = protocol === "https:" ? 443 : 80;
  return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port || usual) };
}

/**
 * Why no web page has one of these origins, with the right spelling; undefined if all are valid.
 */
export function originProblem(origins: readonly string[]): string | undefined {
  const wrong = origins.find((each) => !/^(\*|null|[a-z][\w+.-]*:\/\/[^/]+\/?)$/i.test(each));
  if (wrong === undefined) return undefined;
  const [, scheme = "https://", host] = /^(\w+:\/\/)?\/*([^/]*)/.exec(wrong) ?? [];
  return `expected origins with a scheme and no path, such as ${scheme}${host || "HOST"}`;
}
