/** Who can reach a URL that a member listens on. */

/** Whether other machines can use a URL without TLS. */
export function isOpenToNetwork(url: string): boolean {
  const parsed = URL.parse(url);
  return parsed?.protocol === "http:" && !/^(localhost|127\.[\d.]+|\[::1\])$/.test(parsed.hostname);
}
