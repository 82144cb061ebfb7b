import type { TlsOptions } from "../identity/credentials.ts";

/** The certificates of {@link TlsOptions}, as Node takes them. @internal */
export type TlsBuffers = Readonly<Record<"ca" | "cert" | "key", Buffer | undefined>>;

/**
 * Derives a value from the certificates now, and again when they have changed. Those of
 * `connectToStore` follow their files, so a channel asks before each connection.
 *
 * @internal
 */
export function followingTls<Value>(
  tls: TlsOptions | undefined,
  derive: (buffers: TlsBuffers) => Value,
): () => Value {
  let last: { readonly given: readonly unknown[]; readonly value: Value } | undefined;
  const current = (): Value => {
    const given = [tls?.ca, tls?.cert, tls?.key];
    if (last?.given.every((each, at) => each === given[at])) return last.value;
    const [ca, cert, key] = given.map((each) => (each === undefined ? each : Buffer.from(each)));
    last = { given, value: derive({ ca, cert, key }) };
    return last.value;
  };
  current();
  return current;
}
