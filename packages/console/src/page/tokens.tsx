/** The tab "Tokens and policies": Consul's ACLs, which agents check. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { PolicyView, TokenChange, TokensPage, TokenView } from "../api.ts";
import { AccessButton, type AccessButtonProps } from "./access-button.tsx";
import { useLive } from "./live.ts";
import { Ago, Card, Loaded, Notice, Pager, Table } from "./parts.tsx";
import type { Place } from "./place.ts";
import { withQuery } from "./requests.ts";

interface TokensProps {
  readonly page: TokensPage;
  /** Makes the button for a change; null if the user may change nothing. */
  button(props: AccessButtonProps<TokenChange>): VNode | null;
}

const dayMillis = 86_400_000;
const lifetimes = [
  ["never", 0],
  ["in an hour", dayMillis / 24],
  ["in a day", dayMillis],
  ["in 30 days", 30 * dayMillis],
  ["in a year", 365 * dayMillis],
] as const;
const exampleRules =
  'service_prefix "" { policy = "read" }\nkey_prefix "shop/" { policy = "write" }';

export function Tokens({ place }: { place: Place }): VNode {
  const url = withQuery("tokens", { search: place.get("search"), offset: place.get("offset") });
  const live = useLive<TokensPage>(url, { pauseMillis: 5_000, isScan: true });
  const [secret, setSecret] = useState<string | undefined>(undefined);
  const onDone = (result: { readonly secret?: string }): void => {
    if (result.secret !== undefined) setSecret(result.secret);
    live.refresh();
  };
  const button: TokensProps["button"] = (props) =>
    live.data?.mayChange ? <AccessButton {...props} path="tokens" onDone={onDone} /> : null;
  return (
    <>
      {secret !== undefined && (
        <Notice tone="good">
          <p>
            This is the secret of the new token. Copy it now: it is not stored, and is never shown
            again.
          </p>
          <pre class="secret">{secret}</pre>
          <button onClick={() => setSecret(undefined)}>Hide the secret</button>
        </Notice>
      )}
      <Loaded live={live}>
        {(page) => (
          <>
            <p class="quiet">
              Clients of agents send these tokens, as they would to Consul. Agents require them if
              the store has users, or with <code>--acl-default-policy deny</code>.
            </p>
            <Card title="Tokens" aside={button(tokenForm(page, undefined))}>
              <Table
                label="Tokens"
                columns={["Token", "Permissions", "Expires", ">Actions"]}
                stacks
              >
                {page.items.map((token) => (
                  <TokenRow key={token.id} page={page} button={button} token={token} />
                ))}
              </Table>
            </Card>
            <Pager place={place} page={page} />
            <Card title="Policies" aside={button(policyForm(undefined))}>
              <Table label="Policies" columns={["Policy", "Rules", ">Actions"]} stacks>
                {page.policies.map((policy) => (
                  <PolicyRow key={policy.id} button={button} policy={policy} />
                ))}
              </Table>
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

function TokenRow({ page, button, token }: TokensProps & { token: TokenView }): VNode {
  const { id, description, expiresMillis, modRevision } = token;
  const namesOf = (all: TokensPage["roles"], ids: readonly string[]): readonly string[] =>
    all.filter((each) => ids.includes(each.id)).map(({ name }) => name);
  const grants = Object.entries({
    policy: namesOf(page.policies, token.policies),
    role: namesOf(page.roles, token.roles),
    service: token.services,
    node: token.nodes,
  }).flatMap(([kind, names]) => names.map((name) => [kind, name]));
  return (
    <tr>
      <td class="name">
        {description}
        <div>
          <code class="quiet">{id}</code>
        </div>
      </td>
      <td class="wide bare">
        <div class="grants">
          {grants.map(([kind, name]) => (
            <span class="grant">
              <span class="quiet">{kind}</span> {name}
            </span>
          ))}
          {grants.length === 0 && <span class="quiet">no permission</span>}
        </div>
      </td>
      <td>{expiresMillis === undefined ? "never" : <Ago millis={expiresMillis} />}</td>
      <td class="bare last">
        <div class="controls">
          {button(tokenForm(page, token))}
          {!token.isBuiltin &&
            button({
              title: `Delete the token ${description || id}?`,
              verb: "Delete",
              changeOf: () => ({ action: "delete-token", id, modRevision }),
              children: <p>Clients that send it lose their access at once.</p>,
            })}
        </div>
      </td>
    </tr>
  );
}

function PolicyRow({
  button,
  policy,
}: Pick<TokensProps, "button"> & { policy: PolicyView }): VNode {
  const { id, name, description, rules, isBuiltin, modRevision } = policy;
  return (
    <tr>
      <td class="name">{name}</td>
      <td class="wide bare">
        {description !== "" && <p class="quiet">{description}</p>}
        {!isBuiltin && <pre>{rules}</pre>}
      </td>
      <td class="bare">
        {!isBuiltin && (
          <div class="controls">
            {button(policyForm(policy))}
            {button({
              title: `Delete the policy ${name}?`,
              verb: "Delete",
              changeOf: () => ({ action: "delete-policy", id, modRevision }),
              children: (
                <p>Its rules no longer apply to any token, and neither do those that deny.</p>
              ),
            })}
          </div>
        )}
      </td>
    </tr>
  );
}

/** The dialog that edits a token, or creates one. */
function tokenForm(page: TokensPage, token: TokenView | undefined): AccessButtonProps<TokenChange> {
  const { id = "", modRevision = 0, description = "", services = [] } = token ?? {};
  const choices = (kind: "policies" | "roles", legend: string): VNode | false =>
    page[kind].length > 0 && (
      <fieldset>
        <legend>{legend}</legend>
        {page[kind].map((each) => (
          <label class="inline">
            <input
              type="checkbox"
              name={`${kind}/${each.id}`}
              defaultChecked={token?.[kind].includes(each.id)}
            />
            <span>{each.name}</span>
          </label>
        ))}
      </fieldset>
    );
  return {
    title: token ? `Edit the token ${description || id}` : "New token",
    text: token ? "Edit" : "New token",
    verb: token ? "Save" : "Create",
    changeOf: (field) => {
      const chosen = (kind: "policies" | "roles"): readonly string[] =>
        page[kind].flatMap((each) => (field(`${kind}/${each.id}`) === "" ? [] : each.id));
      return {
        action: "put-token",
        id,
        modRevision,
        description: field("description"),
        policies: chosen("policies"),
        roles: chosen("roles"),
        services: field("services").match(/[^\s,]+/g) ?? [],
        ttlMillis: Number(field("ttl")),
      };
    },
    children: (
      <>
        <label>
          Description
          <input name="description" autoComplete="off" defaultValue={description} />
        </label>
        {choices("policies", "Policies")}
        {choices("roles", "Roles")}
        <label>
          Services that it may register, separated by commas
          <input name="services" autoComplete="off" defaultValue={services.join(", ")} />
        </label>
        {!token && (
          <label>
            Expires
            <select name="ttl">
              {lifetimes.map(([text, millis]) => (
                <option value={millis}>{text}</option>
              ))}
            </select>
          </label>
        )}
      </>
    ),
  };
}

/** The dialog that edits a policy, or creates one. */
function policyForm(policy: PolicyView | undefined): AccessButtonProps<TokenChange> {
  const { id = "", modRevision = 0, name = "", description = "", rules = "" } = policy ?? {};
  return {
    title: policy ? `Edit the policy ${name}` : "New policy",
    text: policy ? "Edit" : "New policy",
    verb: policy ? "Save" : "Create",
    changeOf: (field) => ({
      action: "put-policy",
      id,
      modRevision,
      name: field("name").trim(),
      description: field("description"),
      rules: field("rules"),
    }),
    children: (
      <>
        <div class="fields">
          <label>
            Name
            <input name="name" required autoComplete="off" defaultValue={name} />
          </label>
          <label>
            Description
            <input name="description" autoComplete="off" defaultValue={description} />
          </label>
        </div>
        <label>
          Rules, in Consul's HCL or JSON
          <textarea
            name="rules"
            rows={8}
            spellcheck={false}
            placeholder={exampleRules}
            defaultValue={rules}
          />
        </label>
      </>
    ),
  };
}
