/** Declares the flags with which a command signs in at a second server, such as the receiver. */
import { reachSettings, type ReachValues } from "@quorate/http";
import { type Settings, text, texts } from "@quorate/program";

type SignInKey = Extract<keyof ReachValues, `sigv4${string}` | `oauth2${string}`>;

/** The values of {@link signInFlags}. */
export type SignInValues<Prefix extends string> = {
  readonly [Key in SignInKey as `${Prefix}${Capitalize<Key>}`]: ReachValues[Key];
} & Readonly<Record<`${Prefix}-${"tenant" | "token-file"}`, string | undefined>>;

/** The values of {@link receiverFlags}. */
export type ReceiverValues = SignInValues<"receiver"> & { readonly receiver: readonly string[] };

const signInKeys = Object.keys(reachSettings).filter((key): key is SignInKey =>
  /^(?:sigv4|oauth2)/.test(key),
);

/** `--PREFIX-tenant`, `--PREFIX-token-file`, `--PREFIX-sigv4-…` and `--PREFIX-oauth2-…`. */
export function signInFlags<Prefix extends string>(prefix: Prefix): Settings<SignInValues<Prefix>> {
  const signing = signInKeys.map((key) => [
    prefixed(prefix, key),
    { ...reachSettings[key], help: `like --${flagOf(key)}, for --${prefix}` },
  ]);
  return Object.fromEntries([
    [`${prefix}-tenant`, text({ placeholder: "NAME", help: `X-Scope-OrgID for --${prefix}` })],
    [`${prefix}-token-file`, text({ placeholder: "FILE", help: `bearer token for --${prefix}` })],
    ...signing,
  ]);
}

/** `--receiver`, and how to sign in there. */
export const receiverFlags: Settings<ReceiverValues> = {
  receiver: texts({
    placeholder: "URL",
    help: "query API of the store that gets the series, to read its rules; can be repeated",
  }),
  ...signInFlags("receiver"),
};

/** What the flags with a prefix say. `signing` has the keys of the flags without a prefix. */
export function signInOf<Prefix extends string>(
  values: Partial<SignInValues<Prefix>>,
  prefix: Prefix,
): Record<"tenant" | "token-file", string | undefined> & { signing: Pick<ReachValues, SignInKey> } {
  const valueOf = (key: string) => Reflect.get(values, key);
  const signing = signInKeys.map((key) => [key, valueOf(prefixed(prefix, key))]);
  const textOf = (key: string): string | undefined => {
    const value: unknown = valueOf(`${prefix}-${key}`);
    return typeof value === "string" ? value : undefined;
  };
  return {
    tenant: textOf("tenant"),
    "token-file": textOf("token-file"),
    signing: Object.fromEntries(signing),
  };
}

function prefixed(prefix: string, key: string): string {
  return prefix + key.charAt(0).toUpperCase() + key.slice(1);
}

function flagOf(key: string): string {
  return key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}
