/** Reads the receivers from flags and from the configuration file. */
import { reachSettings, type ReachValues, toReachAndRest } from "@quorate/http";
import { messageOf, redactUrl } from "@quorate/platform";
import {
  byFlag,
  choice,
  count,
  duration,
  list,
  parseBoolean,
  parsed,
  sections,
  type Setting,
  type Settings,
  text,
  texts,
  toggle,
} from "@quorate/program";
import { formatStoragePolicy, parseStoragePolicy } from "@quorate/rules";
import { checkReceiver, type Receiver, receiverName } from "./receiver.ts";

type Texts<Key extends string> = Readonly<Record<Key, string | undefined>>;

/** The settings of a receiver that exist both as flags and in the configuration file. */
interface Shared
  extends
    ReachValues,
    Texts<
      | "bearerToken"
      | "bearerTokenFile"
      | "user"
      | "password"
      | "passwordFile"
      | "caFile"
      | "certFile"
      | "keyFile"
      | "tenantLabel"
    > {
  readonly headers: readonly string[];
  readonly protocol: Receiver["protocol"];
}

/** One item of the list `remote-write` in the configuration file. */
interface Section extends Shared, Texts<"url" | "name" | "serverName"> {
  readonly skipVerify: boolean;
  readonly timeoutMillis: number | undefined;
  readonly parallelRequests: number | undefined;
  readonly storagePolicies: readonly string[];
  readonly originals: boolean | undefined;
  readonly tenants: readonly string[];
}

/** The values of {@link receiverSettings}. */
interface ReceiverValues {
  readonly remoteWriteUrl: readonly string[];
  readonly remoteWrite: readonly Section[];
}

/**
 * The values of the `--remote-write-*` flags. The prefix `receiver.` keeps keys such as `user`
 * apart from those for the connection to etcd or Quorate.
 */
type FlagValues = { readonly [Key in keyof Shared as `${typeof flagPrefix}${Key}`]: Shared[Key] };
const flagPrefix = "receiver.";

/** The entry of `tenants` that selects samples without a tenant. It is not a valid tenant name. */
const noTenant = "<none>";

const file = (flag: string, help: string): Setting<string | undefined> =>
  text({ flag, help, placeholder: "FILE" });

const shared: Settings<Shared> = {
  headers: {
    ...texts({
      flag: "headers",
      placeholder: "HEADER",
      help: 'sent to the receivers, as "Name: value"; may be repeated',
    }),
    takesMap: true,
  },
  bearerToken: text({ flag: "bearer-token", help: "bearer token for the receivers" }),
  bearerTokenFile: file("bearer-token-file", "file with the bearer token"),
  user: text({
    flag: "user",
    placeholder: "NAME",
    help: "user for basic authentication at the receivers",
  }),
  password: text({ flag: "password", help: "password for basic authentication" }),
  passwordFile: file("password-file", "file with the password for basic authentication"),
  caFile: file("cacert", "CA certificates that the receivers are verified with"),
  certFile: file("cert", "client certificate for the receivers"),
  keyFile: file("key", "key of the client certificate"),
  tenantLabel: text({
    flag: "tenant-label",
    placeholder: "LABEL",
    help: "label in which to send the tenant instead of X-Scope-OrgID; none: only that header (default both, as x_scope_orgid, unless the URL ends in /push)",
  }),
  protocol: choice(["auto", "1.0", "2.0"], {
    flag: "protocol",
    help: "version of remote write; by default it is found out for each receiver",
  }),
  ...reachSettings,
};

const section: Settings<Section> = {
  url: { ...text({ help: "URL of the remote-write endpoint" }), isRequired: true },
  name: text({ help: "name that distinguishes receivers with the same URL" }),
  ...shared,
  serverName: text({ help: "name expected in the receiver's certificate" }),
  skipVerify: toggle({ flag: "insecure-skip-verify", help: "accepts any certificate" }),
  timeoutMillis: duration({
    flag: "timeout",
    range: ["1ms", "1h"],
    help: "timeout of each request",
  }),
  parallelRequests: count({ help: "most concurrent requests" }),
  storagePolicies: {
    ...list({ help: "send only the results with one of these storage policies" }, (items) => {
      try {
        for (const item of items) parseStoragePolicy(item);
        return undefined;
      } catch (error) {
        return messageOf(error);
      }
    }),
    insteadOfEmpty: "at least one, such as 1m:40d; leave the key out for the finest results",
  },
  originals: parsed(parseBoolean, "true or false", {
    help: "whether to send pass-through samples",
  }),
  tenants: {
    ...list({ help: "send only the samples of these tenants" }),
    insteadOfEmpty: `at least one tenant, or ${noTenant}; leave the key out for all tenants`,
  },
};

/**
 * All settings about receivers. {@link withReceivers} turns their values into {@link Receiver}s.
 */
export const receiverSettings: Settings<ReceiverValues & FlagValues> = {
  remoteWriteUrl: list({
    help: "receivers of the results, separated by commas, or none; required without remote-write",
  }),
  ...toFlagSettings({ ...shared, headers: { ...shared.headers, flag: "header" } }),
  remoteWrite: sections(section, {
    help: "only in the configuration file: receivers, each with settings of its own",
  }),
};

/** The receivers, and all storage policies that they name. */
interface Receivers {
  readonly receivers: readonly Receiver[];
  readonly storagePolicies: readonly string[];
}

type Rest<Values> = Omit<Values, keyof (ReceiverValues & FlagValues)>;

/** Replaces the values of {@link receiverSettings} with the receivers that they describe. */
export function withReceivers<Values extends ReceiverValues & FlagValues>(
  values: Values,
  problems: string[],
): Rest<Values> & Receivers {
  const [flags, rest] = toFlagsAndRest(values);
  const { remoteWriteUrl, remoteWrite } = values;
  const urls = remoteWriteUrl.filter((url) => url !== "none");
  const given = [...urls.map((url) => ({ ...flags, url })), ...remoteWrite];
  const hasNone = urls.length < remoteWriteUrl.length;
  if (hasNone && given.length > 0) {
    problems.push('--remote-write-url has "none" and receivers: expected one or the other');
  } else if (!hasNone && given.length === 0) {
    problems.push(
      "--remote-write-url is missing: expected at least one, such as http://127.0.0.1:9090/api/v1/write",
    );
  }
  const isSet = (value: Shared[keyof Shared]): boolean =>
    typeof value === "boolean" ? value : (value?.length ?? 0) > 0;
  if (urls.length === 0 && Object.values(flags).some(isSet)) {
    problems.push(
      "The flags that begin with --remote-write- hold only for --remote-write-url, which names no receiver",
    );
  }
  const receivers = new Map<string, Receiver>();
  for (const each of given) {
    try {
      const receiver = toReceiver(each);
      if (receivers.has(receiverName(receiver))) {
        throw new Error(
          `Several receivers have the URL "${redactUrl(receiver.url)}": expected each to have its own name`,
        );
      }
      receivers.set(receiverName(receiver), receiver);
    } catch (error) {
      problems.push(messageOf(error));
    }
  }
  const policies = [...receivers.values()].flatMap(({ storagePolicies = [] }) => storagePolicies);
  return { ...rest, receivers: [...receivers.values()], storagePolicies: [...new Set(policies)] };
}

/** Builds and validates a receiver. @throws Error, whose message has no credentials. */
function toReceiver(given: Shared & Partial<Section>): Receiver {
  const [reach, own] = toReachAndRest(given);
  const { url = "", user, password, passwordFile, headers: lines, ...others } = own;
  const { caFile, certFile, keyFile, serverName, skipVerify, ...selection } = others;
  const { storagePolicies = [], tenants = [], ...unchanged } = selection;
  const fail = (problem: string): never => {
    checkReceiver({ url });
    throw new Error(`Cannot send to receiver "${redactUrl(url)}": ${problem}`);
  };
  if ((user === undefined) !== ((password ?? passwordFile) === undefined)) {
    fail("expected a user together with a password or its file");
  }
  const headers = lines.map((header): [string, string] => {
    const colon = header.indexOf(":");
    if (colon < 1) fail('a header has no name, expected "Name: value"');
    return [header.slice(0, colon).trim(), header.slice(colon + 1).trim()];
  });
  const tls = toPresent({
    caFile,
    certFile,
    keyFile,
    serverName,
    skipVerify: skipVerify || undefined,
  });
  const receiver: Receiver = {
    url,
    ...toPresent(unchanged),
    ...reach,
    ...(headers.length > 0 && { headers: Object.fromEntries(headers) }),
    ...(user !== undefined && password !== undefined && { basicAuth: { user, password } }),
    ...(user !== undefined &&
      passwordFile !== undefined && { basicAuthFile: { user, passwordFile } }),
    ...(Object.keys(tls).length > 0 && { tls }),
    ...(storagePolicies.length > 0 && {
      storagePolicies: storagePolicies.map((each) => formatStoragePolicy(parseStoragePolicy(each))),
    }),
    ...(tenants.length > 0 && { tenants: tenants.map((each) => (each === noTenant ? "" : each)) }),
  };
  checkReceiver(receiver);
  return receiver;
}

/** Makes a flag `--remote-write-*` of each setting. */
function toFlagSettings(settings: Settings<Shared>): Settings<FlagValues> {
  const flags = [...byFlag(settings)].map(([flag, setting], index) => [
    `${flagPrefix}${Object.keys(settings)[index]}`,
    { ...setting, flag: `remote-write-${flag}` },
  ]);
  return Object.fromEntries(flags) as Settings<FlagValues>;
}

/**
 * Separates the values of those flags, under their keys in {@link Shared}, from the values that are
 * not about receivers.
 */
function toFlagsAndRest<Values extends object>(values: Values): [Shared, Rest<Values>] {
  const flags: object = {};
  const rest: object = {};
  for (const [key, value] of Object.entries(values)) {
    if (key.startsWith(flagPrefix)) Reflect.set(flags, key.slice(flagPrefix.length), value);
    else if (!(key in receiverSettings)) Reflect.set(rest, key, value);
  }
  return [flags as Shared, rest as Rest<Values>];
}

type Present<Values> = { readonly [Key in keyof Values]?: Exclude<Values[Key], undefined> };

/** Copies an object without its undefined properties. */
function toPresent<Values extends object>(values: Values): Present<Values> {
  return Object.fromEntries(
    Object.entries(values).filter(([, value]) => value !== undefined),
  ) as Present<Values>;
}
