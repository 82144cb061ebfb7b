/** The page "Access": the users and roles of the store, and Consul's tokens and policies. */
import type { ComponentChildren, VNode } from "preact";
import type { AccessChange, AccessView } from "../api.ts";
import { AccessButton, type AccessButtonProps } from "./access-button.tsx";
import { useLive } from "./live.ts";
import { Card, Heading, Loaded, Notice, Search, Table, Tabs } from "./parts.tsx";
import type { Place } from "./place.ts";
import { Tokens } from "./tokens.tsx";

interface AccessProps {
  readonly access: AccessView;
  /** Makes the button for a change; null if the user may change nothing. */
  button(props: AccessButtonProps<AccessChange>): VNode | null;
}

export function AccessPage({ place }: { place: Place }): VNode {
  const isTokens = place.get("view") === "tokens";
  return (
    <>
      <Heading title="Access">{isTokens && <Search place={place} label="Search tokens" />}</Heading>
      <Tabs place={place} views={{ "": "Users and roles", tokens: "Tokens and policies" }} />
      {isTokens ? <Tokens place={place} /> : <UsersAndRoles />}
    </>
  );
}

function UsersAndRoles(): VNode {
  const live = useLive<AccessView>("users", { pauseMillis: 5_000 });
  const button: AccessProps["button"] = (props) =>
    live.data?.mayChange ? <AccessButton {...props} path="users" onDone={live.refresh} /> : null;
  return (
    <Loaded live={live}>
      {(access) => (
        <>
          {!access.isEnabled && (
            <Notice tone="warn">
              <p>
                Authentication is off: anyone who reaches a member can read and write everything. To
                change that, add the user root, grant it the role root, and run{" "}
                <code>quoratectl auth enable</code>.
              </p>
            </Notice>
          )}
          <Users access={access} button={button} />
          <Roles access={access} button={button} />
        </>
      )}
    </Loaded>
  );
}

function Users(props: AccessProps): VNode {
  const { access, button } = props;
  const add = button({
    title: "New user",
    text: "New user",
    verb: "Add",
    changeOf: (field) => ({
      action: "add-user",
      user: field("user").trim(),
      password: field("password"),
    }),
    children: (
      <>
        <label>
          Name
          <input name="user" required autoComplete="off" />
        </label>
        <label>
          Password; leave it empty for a user that signs in by certificate
          <input name="password" type="password" autoComplete="new-password" />
        </label>
      </>
    ),
  });
  return (
    <Card title="Users" aside={add}>
      {access.users.length === 0 ? (
        <p class="padded quiet">There is no user yet.</p>
      ) : (
        <Table label="Users" columns={["User", "Roles", ...(add ? [">Actions"] : [])]} stacks>
          {access.users.map((user) => (
            <UserRow key={user.name} {...props} user={user.name} roles={user.roles} />
          ))}
        </Table>
      )}
    </Card>
  );
}

function UserRow({
  access,
  button,
  user,
  roles,
}: AccessProps & { user: string; roles: readonly string[] }): VNode {
  // The role root can be granted without having been added.
  const known = new Set([...access.roles.map(({ name }) => name), "root"]);
  const others = [...known].filter((role) => !roles.includes(role));
  const grant = button({
    title: `Grant a role to ${user}`,
    text: "Grant role",
    verb: "Grant",
    changeOf: (field) => ({ action: "grant-role", user, role: field("role") }),
    children: (
      <label>
        Role
        <select name="role" required>
          <option value="">Choose…</option>
          {others.map((role) => (
            <option value={role}>{role}</option>
          ))}
        </select>
      </label>
    ),
  });
  const setPassword = button({
    title: `Change the password of ${user}`,
    text: "Password",
    verb: "Change",
    changeOf: (field) => ({ action: "set-password", user, password: field("password") }),
    children: (
      <>
        <p>Everybody who is signed in as this user is signed out, programs too.</p>
        <label>
          New password
          <input name="password" type="password" required autoComplete="new-password" />
        </label>
      </>
    ),
  });
  const remove = button({
    title: `Delete the user ${user}?`,
    verb: "Delete",
    changeOf: () => ({ action: "delete-user", user }),
    children: <p>People and programs that sign in as this user lose their access at once.</p>,
  });
  return (
    <Row
      name={user}
      actions={
        access.mayChange && (
          <>
            {others.length > 0 && grant}
            {setPassword}
            {remove}
          </>
        )
      }
    >
      {roles.map((role) => (
        <span class="grant" key={role}>
          {role}
          {button({
            title: `Revoke ${role} from ${user}?`,
            text: "×",
            label: `Revoke ${role}`,
            verb: "Revoke",
            changeOf: () => ({ action: "revoke-role", user, role }),
          })}
        </span>
      ))}
      {roles.length === 0 && <span class="quiet">no role</span>}
    </Row>
  );
}

function Roles(props: AccessProps): VNode {
  const { access, button } = props;
  const add = button({
    title: "New role",
    text: "New role",
    verb: "Add",
    changeOf: (field) => ({ action: "add-role", role: field("role").trim() }),
    children: (
      <label>
        Name
        <input name="role" required autoComplete="off" />
      </label>
    ),
  });
  return (
    <Card title="Roles" aside={add}>
      {access.roles.length === 0 ? (
        <p class="padded quiet">There is no role yet.</p>
      ) : (
        <Table label="Roles" columns={["Role", "Permissions", ...(add ? [">Actions"] : [])]} stacks>
          {access.roles.map((role) => (
            <RoleRow key={role.name} {...props} {...role} />
          ))}
        </Table>
      )}
    </Card>
  );
}

function RoleRow({
  access,
  button,
  name: role,
  permissions,
}: AccessProps & AccessView["roles"][number]): VNode {
  const grant = button({
    title: `Grant a permission to ${role}`,
    text: "Grant permission",
    verb: "Grant",
    changeOf: (field) => ({
      action: "grant-permission",
      role,
      allows: (["write", "readwrite"] as const).find((each) => each === field("allows")) ?? "read",
      key: field("key"),
      isPrefix: field("match") === "prefix",
    }),
    children: <PermissionFields />,
  });
  const holders = access.users.filter(({ roles }) => roles.includes(role)).map(({ name }) => name);
  const remove = button({
    title: `Delete the role ${role}?`,
    verb: "Delete",
    changeOf: () => ({ action: "delete-role", role }),
    children: (
      <p>
        {holders.length === 0 ? "No user has it." : `These users lose it: ${holders.join(", ")}.`}
      </p>
    ),
  });
  return (
    <Row name={role} actions={access.mayChange && <>{role !== "root" && [grant, remove]}</>}>
      {permissions.map(({ allows, keys, range }) => (
        <span class="grant" key={JSON.stringify(range)}>
          <span class="quiet">{allows}</span> <code>{keys}</code>
          {range &&
            button({
              title: `Revoke the permission for ${keys} from ${role}?`,
              text: "×",
              label: `Revoke ${keys}`,
              verb: "Revoke",
              changeOf: () => ({ action: "revoke-permission", role, ...range }),
            })}
        </span>
      ))}
      {permissions.length === 0 && <span class="quiet">no permission</span>}
    </Row>
  );
}

function PermissionFields(): VNode {
  return (
    <>
      <div class="fields">
        <label>
          Allows
          <select name="allows">
            <option value="read">read</option>
            <option value="readwrite">read and write</option>
            <option value="write">write</option>
          </select>
        </label>
        <label>
          Applies to
          <select name="match">
            <option value="prefix">all keys with this prefix</option>
            <option value="key">only this key</option>
          </select>
        </label>
      </div>
      <label>
        Key or prefix; an empty prefix means all keys
        <input name="key" class="code" autoComplete="off" />
      </label>
    </>
  );
}

function Row(props: { name: string; actions: VNode | false; children: ComponentChildren }): VNode {
  return (
    <tr>
      <td class="name">{props.name}</td>
      <td class="wide bare">
        <div class="grants">{props.children}</div>
      </td>
      {props.actions && (
        <td class="bare">
          <div class="controls">{props.actions}</div>
        </td>
      )}
    </tr>
  );
}
