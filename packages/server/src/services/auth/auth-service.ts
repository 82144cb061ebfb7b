/** `etcdserverpb.Auth`: users, roles and permissions. */
import {
  type AuthenticateRequest,
  type AuthenticateResponseInit,
  type Method,
  parseRefusedProgram,
  PermissionType,
  type ResponseHeaderInit,
  services,
  type User,
} from "@quorate/api";
import { type RpcMethod, StatusCode } from "@quorate/grpc";
import { encodeAuthChange, rootName, type AuthChange } from "@quorate/state-machine";
import { maxRowKeyBytes } from "@quorate/mvcc";
import { codeOf } from "@quorate/platform";
import { propose, unary, whenLinearizable, type Reply } from "../calls.ts";
import { headerOf, type ServiceContext } from "../service-context.ts";
import { ServiceError } from "../status.ts";
import { usersMissing } from "./access.ts";

/** How often signing in is tried again because users or roles were changed meanwhile. */
const signInAttempts = 5;

/** The methods of the service. */
export function authMethods(context: ServiceContext): readonly RpcMethod[] {
  const { auth } = services;
  return [
    unary(context, auth.authenticate, (request, reply) => {
      const refused = request.password === "" ? parseRefusedProgram(request.name) : undefined;
      if (refused !== undefined) context.refusedClients?.addProgram(reply.call.peer, refused);
      const begin = (): void => {
        if (context.access.isEnabled)
          signIn(context, request, reply, signInAttempts).catch(reply.fail);
        else if (context.access.mustAwaitUsers(reply.call)) reply.fail(usersMissing());
        else reply.fail(new ServiceError("auth-not-enabled"));
      };
      // Clients that are told that there are no users go on without a token.
      if (context.access.isEnabled) begin();
      else context.access.catchUp(begin);
    }),
    unary(context, auth.authStatus, (_request, reply) => {
      const { call } = reply;
      // Anybody may ask, but whoever shows a token learns that it is not valid.
      if (context.access.isEnabled && context.access.hasToken(call)) context.access.identify(call);
      const { isEnabled: enabled, revision } = context.member.state.auth;
      reply.ok({ header: headerOf(context), enabled, authRevision: revision });
    }),
    ...readingMethods(context),
    changing(context, auth.authEnable, (request) => {
      context.access.checkCanHaveUsers();
      return { method: "authEnable", request };
    }),
    changing(context, auth.authDisable, (request) => ({ method: "authDisable", request })),
    changing(context, auth.userAdd, async (request) => {
      const { options, name, password } = request;
      if (name === "") throw new ServiceError("user-empty");
      checkLength(name);
      const { passwords } = context.access;
      const hashedPassword =
        options?.noPassword === true ? "" : await passwords.hash(password, name);
      return { method: "userAdd", request: { name, password: "", options, hashedPassword } };
    }),
    changing(context, auth.userChangePassword, async (request) => {
      const hashedPassword = await newHash(context, request);
      const { name } = request;
      if (hashedPassword !== "") await checkTakesPassword(context, name);
      return { method: "userChangePassword", request: { name, password: "", hashedPassword } };
    }),
    changing(context, auth.userDelete, (request) => ({ method: "userDelete", request })),
    changing(context, auth.userGrantRole, (request) => ({ method: "userGrantRole", request })),
    changing(context, auth.userRevokeRole, (request) => ({ method: "userRevokeRole", request })),
    changing(context, auth.roleAdd, (request) => {
      checkLength(request.name);
      return { method: "roleAdd", request };
    }),
    changing(context, auth.roleDelete, (request) => ({ method: "roleDelete", request })),
    changing(context, auth.roleGrantPermission, (request) => {
      return { method: "roleGrantPermission", request };
    }),
    changing(context, auth.roleRevokePermission, (request) => {
      return { method: "roleRevokePermission", request };
    }),
  ];
}

/** A method that sends a change through the log; all of them respond with a header alone. */
function changing<Request, RequestInit, Response>(
  context: ServiceContext,
  method: Method<
    "unary",
    Request,
    RequestInit,
    Response,
    { readonly header?: ResponseHeaderInit | undefined }
  >,
  toChange: (request: Request) => AuthChange | Promise<AuthChange>,
): RpcMethod {
  return unary(context, method, (request, reply) => {
    Promise.try(toChange, request)
      .then((message) => {
        propose(context, {
          call: reply.call,
          identity: context.access.identityOf(reply.call),
          decoded: { kind: "auth", message },
          bytes: encodeAuthChange(message),
          onError: reply.fail,
          onResponse: ({ header }) => reply.ok({ header: headerOf(context, header.revision) }),
        });
      })
      .catch(reply.fail);
  });
}

/** Checked before the log, so that the error says what is expected. */
function checkLength(name: string): void {
  const bytes = Buffer.byteLength(name);
  if (bytes <= maxRowKeyBytes) return;
  throw new ServiceError("invalid-auth-management", {
    code: StatusCode.INVALID_ARGUMENT,
    message: `etcdserver: the name has ${bytes} bytes, expected at most ${maxRowKeyBytes}`,
  });
}

/** etcd confirms a password for a user who was added without one, and does not store it. */
async function checkTakesPassword(context: ServiceContext, name: string): Promise<void> {
  await new Promise<void>((resolve, reject) => whenLinearizable(context, reject, resolve));
  if (context.member.state.auth.users.get(name)?.options?.noPassword !== true) return;
  throw new ServiceError("invalid-auth-management", {
    code: StatusCode.FAILED_PRECONDITION,
    message:
      "etcdserver: this user was added without a password, and signs in by certificate only; " +
      "delete the user, and add it again with a password",
  });
}

/** bcrypt's hash, which a client may also have made itself. Without either nobody can sign in. */
async function newHash(
  { access }: ServiceContext,
  {
    name,
    password,
    hashedPassword,
  }: { readonly name: string; readonly password: string; readonly hashedPassword: string },
): Promise<string> {
  if (password !== "") return await access.passwords.hash(password, name);
  const hash = Buffer.from(hashedPassword, "base64");
  if (hash.toString("base64") !== hashedPassword) throw new ServiceError("no-password-user");
  return hash.toString("utf8");
}

/**
 * Gives a token to a user. etcd's API has no call that ends one, so a request with no name, and a
 * token as its password, does that. Its response has no token.
 */
async function signIn(
  context: ServiceContext,
  request: AuthenticateRequest,
  reply: Reply<AuthenticateResponseInit>,
  attempts: number,
): Promise<void> {
  await new Promise<void>((resolve, reject) => whenLinearizable(context, reject, resolve));
  const { access, member } = context;
  const { revision } = member.state.auth;
  const ending = request.name === "" ? access.endOfToken(request.password) : undefined;
  const identity = { user: (ending ?? request).name, authRevision: revision };
  const { token, announcement } =
    ending === undefined
      ? access.createToken(identity, await userWithPassword(context, request))
      : { token: "", announcement: ending };
  if (announcement === undefined) {
    reply.ok({ header: headerOf(context), token });
    return;
  }
  const message = { method: "authenticate", request: announcement } as const;
  propose(context, {
    call: reply.call,
    identity,
    decoded: { kind: "auth", message },
    bytes: encodeAuthChange(message),
    onError: (error) => {
      const isOld = codeOf(error) === "auth-revision-old";
      if (!isOld || attempts <= 1) reply.fail(error);
      else signIn(context, request, reply, attempts - 1).catch(reply.fail);
    },
    onResponse: ({ header }) => {
      reply.ok({ header: headerOf(context, header.revision), token });
    },
  });
}

/** @throws ServiceError unless the request has the name and the password of a user. */
async function userWithPassword(
  { access, member }: ServiceContext,
  { name, password }: AuthenticateRequest,
): Promise<User> {
  const user = member.state.auth.users.get(name);
  if (user?.options?.noPassword === true) throw new ServiceError("no-password-user");
  const hash = Buffer.from(user?.password ?? []).toString("utf8");
  if (!(await access.passwords.isRight(password, hash)) || user === undefined)
    throw new ServiceError("authentication-failed");
  return user;
}

function readingMethods(context: ServiceContext): readonly RpcMethod[] {
  const { userGet, userList, roleGet, roleList } = services.auth;
  const { auth } = context.member.state;
  return [
    unary(context, userGet, ({ name }, reply) => {
      const isOwn = (user: string): boolean => user === name;
      whenAllowed(context, reply, isOwn, () => {
        const roles = auth.users.get(name)?.roles;
        if (roles === undefined) throw new ServiceError("user-not-found");
        return { roles };
      });
    }),
    unary(context, userList, (_request, reply) => {
      whenAllowed(context, reply, rootOnly, () => ({ users: [...auth.users.keys()].sort() }));
    }),
    unary(context, roleGet, ({ role }, reply) => {
      const isOwn = (user: string): boolean => auth.users.get(user)?.roles.includes(role) === true;
      whenAllowed(context, reply, isOwn, () => {
        const found = auth.roles.get(role);
        if (found === undefined) throw new ServiceError("role-not-found");
        return { perm: role === rootName ? rootPermission : found.keyPermission };
      });
    }),
    unary(context, roleList, (_request, reply) => {
      whenAllowed(context, reply, rootOnly, () => ({ roles: [...auth.roles.keys()].sort() }));
    }),
  ];
}

const rootOnly = (): boolean => false;

/** What etcd shows for the role root. */
const rootPermission = [
  { permType: PermissionType.READWRITE, key: new Uint8Array(0), rangeEnd: Uint8Array.of(0) },
];

/** Reads as of now, if the caller may administrate or asks for what is its own. */
function whenAllowed<Response>(
  context: ServiceContext,
  reply: Reply<Response>,
  isOwn: (user: string) => boolean,
  read: () => NoInfer<Response>,
): void {
  whenLinearizable(context, reply.fail, () => {
    const { access } = context;
    if (access.isEnabled && !isOwn(access.identify(reply.call).user)) access.checkRoot(reply.call);
    reply.ok({ header: headerOf(context), ...read() });
  });
}
