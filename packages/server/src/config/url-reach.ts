/** Who can reach a URL that a member listens on. */

/** Whether other machines can use a URL without TLS. */
export function isOpenToNetwork(url: string): boolean {
  return url.startsWith("http:") && isOnNetwork(url);
}

/** Whether other machines can connect to a URL. */
export function isOnNetwork(url: string): boolean {
  const { protocol = "", hostname = "" } = URL.parse(url) ?? {};
  return protocol.startsWith("http") && !/^(localhost|127\.[\d.]+|\[::1\])$/.test(hostname);
}
