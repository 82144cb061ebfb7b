/** The settings of a {@link Reach}, shared by the aggregator's receivers and `quoratectl`. */
import { messageOf } from "@quorate/platform";
import { list, parseHttpUrl, type Settings, text, texts, toggle } from "@quorate/program";
import { proxyFor } from "./proxy.ts";
import type { Reach } from "./reach.ts";

type TextKey =
  | "proxyUrl"
  | `sigv4${"Region" | "Profile" | "RoleArn" | "ExternalId"}`
  | `oauth2${"TokenUrl" | "ClientId" | "ClientSecret" | "ClientSecretFile"}`;

/** The values of {@link reachSettings}. */
export interface ReachValues extends Readonly<Record<TextKey, string | undefined>> {
  readonly noProxy: readonly string[];
  readonly proxyFromEnvironment: boolean;
  readonly oauth2Scopes: readonly string[];
  readonly oauth2EndpointParams: readonly string[];
}

/** Prometheus' settings, with hyphens and without nesting. */
export const reachSettings: Settings<ReachValues> = {
  proxyUrl: text({ placeholder: "URL", help: "HTTP proxy, such as http://proxy:3128" }),
  noProxy: list({ help: "domains, addresses and CIDR ranges to reach without the proxy" }),
  proxyFromEnvironment: toggle({ help: "obeys HTTP_PROXY, HTTPS_PROXY and NO_PROXY" }),
  sigv4Region: text({ placeholder: "REGION", help: "sign requests for this region of AWS" }),
  sigv4Profile: text({ placeholder: "NAME", help: "profile in AWS' shared files" }),
  sigv4RoleArn: text({ placeholder: "ARN", help: "role to assume at AWS" }),
  sigv4ExternalId: text({ help: "external id for assuming that role" }),
  oauth2TokenUrl: text({ placeholder: "URL", help: "get OAuth 2 tokens from this URL" }),
  oauth2ClientId: text({ help: "id of the OAuth 2 client" }),
  oauth2ClientSecret: text({ help: "secret of the OAuth 2 client" }),
  oauth2ClientSecretFile: text({ placeholder: "FILE", help: "file with that secret" }),
  oauth2Scopes: list({ help: "scopes of the OAuth 2 token" }),
  oauth2EndpointParams: {
    ...texts({ help: 'sent to the token URL, as "name: value"; may be repeated' }),
    takesMap: true,
  },
};

/**
 * Separates the values of {@link reachSettings} from others. Check the result with
 * {@link reachProblem}.
 */
export function toReachAndRest<Values extends Partial<ReachValues>>(
  values: Values,
): [Reach, Omit<Values, keyof ReachValues>] {
  const { proxyUrl, noProxy = [], proxyFromEnvironment, ...signing } = values;
  const { sigv4Region: region, sigv4Profile: profile, ...afterProfile } = signing;
  const { sigv4RoleArn: roleArn, sigv4ExternalId: externalId, ...afterAws } = afterProfile;
  const { oauth2TokenUrl: tokenUrl, oauth2ClientId: clientId, ...afterId } = afterAws;
  const {
    oauth2ClientSecret: clientSecret,
    oauth2ClientSecretFile: file,
    ...afterSecret
  } = afterId;
  const { oauth2Scopes: scopes = [], oauth2EndpointParams: params = [], ...rest } = afterSecret;
  const pairs = params.map((each): [string, string] => {
    const [, name = "", value = ""] = /^([\w.-]+):(.*)$/s.exec(each) ?? [];
    return [name, value.trim()];
  });
  const reach = {
    ...(proxyUrl !== undefined && { proxyUrl }),
    ...(noProxy.length > 0 && { noProxy }),
    ...(proxyFromEnvironment === true && { proxyFromEnvironment }),
    ...((region ?? profile ?? roleArn ?? externalId) !== undefined && {
      sigv4: { region: region ?? "", profile, roleArn, externalId },
    }),
    ...((tokenUrl ?? clientId ?? clientSecret ?? file ?? scopes[0] ?? params[0]) !== undefined && {
      oauth2: {
        tokenUrl: tokenUrl ?? "",
        clientId: clientId ?? "",
        clientSecret,
        clientSecretFile: file,
        scopes,
        endpointParams: Object.fromEntries(pairs),
      },
    }),
  };
  return [reach, rest as unknown as Omit<Values, keyof ReachValues>];
}

/** What is wrong with the settings for a URL, without their secrets; undefined if nothing is. */
export function reachProblem(url: URL, reach: Reach): string | undefined {
  const { proxyUrl, proxyFromEnvironment, sigv4, oauth2 } = reach;
  if (proxyUrl !== undefined && proxyFromEnvironment === true)
    return "it has proxy-url and proxy-from-environment, expected only one";
  if (sigv4 !== undefined && oauth2 !== undefined)
    return "it has settings of sigv4 and of oauth2, expected only one kind";
  if (sigv4 !== undefined && !/^[a-z\d-]+$/.test(sigv4.region))
    return "expected a sigv4-region such as eu-west-1";
  if (sigv4?.externalId !== undefined && sigv4.roleArn === undefined)
    return "expected a sigv4-role-arn together with sigv4-external-id";
  const issuer = oauth2 && parseHttpUrl(oauth2.tokenUrl);
  if (oauth2 !== undefined) {
    if (issuer === undefined || oauth2.clientId === "")
      return "expected an oauth2-client-id, and an oauth2-token-url such as https://issuer/token";
    if (!oauth2.clientSecret === !oauth2.clientSecretFile)
      return "expected either oauth2-client-secret or oauth2-client-secret-file";
    if ("" in (oauth2.endpointParams ?? {}))
      return 'one of oauth2-endpoint-params has no name, expected "name: value"';
  }
  try {
    // STS is always reached by https.
    const others = [issuer, sigv4 && new URL("https://sts.amazonaws.com")];
    for (const each of [url, ...others]) if (each !== undefined) proxyFor(each, reach);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}
