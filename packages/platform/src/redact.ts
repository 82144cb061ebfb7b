const hidden = "xxxxx";

/**
 * A URL or endpoint as it may be shown: without user and password, and without the values of its
 * query. It need not be valid, as in a message that says so.
 */
export function redactUrl(url: string): string {
  const [, scheme = "", authority = "", path = "", rest = ""] =
    /^([a-z]+:\/\/)?([^/?#]*)([^?#]*)(.*)$/is.exec(url) ?? [];
  const host = authority.slice(authority.lastIndexOf("@") + 1);
  const isHost = /^(\[[^\]]*\]|[^:]*)(:\d*)?$/.test(host);
  // A password with "/", "?" or "#" that is not escaped reaches beyond the authority.
  const isSpilled = path.includes("@") || (rest.includes("@") && (!isHost || path === ""));
  if (isSpilled) return scheme + hidden;
  const query = rest
    .split("&")
    .map((part) => (part === "" ? "" : `${/^[^=#]*=|^[?#]/.exec(part)?.[0] ?? ""}${hidden}`));
  return scheme + host + path + query.join("&");
}

/** A text with {@link redactUrl} applied to each of its HTTP URLs. */
export function redactUrls(text: string): string {
  // A URL ends at a space, a quote, or the comma before the next one of a list.
  return text.replace(/https?:\/\/[^\s"]+?(?=[\s"]|$|,[^\s",@]{0,99}:\/\/)/gi, redactUrl);
}
