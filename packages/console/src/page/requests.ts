/** Requests to the console's API, as the user who has signed in within this tab. */

/** A failed request. `status` is 0 if there was no response. */
export class RequestError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Query parameters. Empty ones are left out of the URL. */
export type Parameters = Readonly<Record<string, string | number | undefined>>;

const responseMillis = 60_000;
const signOutMillis = 10_000;
/** The time limit for a request that goes through all sampled series. */
export const analysisMillis = 300_000;

/** Fires `denied` when the user has to sign in. */
export const sessionEvents: EventTarget = new EventTarget();

/** Whether the token is about to be replaced, so that a 401 needs no sign-in form. */
let isRenewing = false;

/** The name of the signed-in user. */
export function currentUser(): string | null {
  return sessionStorage.getItem("user");
}

/** Gets a token, and keeps it for this tab. @throws {@link RequestError} */
export async function signIn(user: string, password: string): Promise<void> {
  const { token } = await post<{ token: string }>("sign-in", { user, password });
  sessionStorage.removeItem("sign-out");
  sessionStorage.setItem("user", user);
  sessionStorage.setItem("token", token);
}

/** Whether the store signs its tokens. Such a token ends with every change of users or roles. */
export function hasSignedToken(): boolean {
  return sessionStorage.getItem("token")?.split(".").length === 3;
}

/** Posts a change of users, roles or tokens. With a signed token, it signs in again afterwards. */
export async function postAccessChange<Result>(
  path: string,
  body: object,
  ownPassword: string,
): Promise<Result> {
  if (!hasSignedToken()) return await post(path, body);
  const user = currentUser() ?? "";
  await signIn(user, ownPassword);
  isRenewing = true;
  try {
    return await post(path, { ...body, ownPassword });
  } finally {
    // If this fails, as for a user who has changed its own password, the next request shows the
    // form.
    await signIn(user, ownPassword).catch(() => undefined);
    isRenewing = false;
  }
}

/** Has the store end the user's token, and forgets the token and the name in any case. */
export async function signOut(): Promise<void> {
  const problem = await post<{ hasEnded: boolean }>("sign-out", {}, signOutMillis).then(
    ({ hasEnded }) => (hasEnded ? undefined : "This store cannot end a token early."),
    (error: Error) => error.message,
  );
  sessionStorage.clear();
  if (problem !== undefined) sessionStorage.setItem("sign-out", problem);
}

/** Why the token of the last user of this tab has not ended; null if it has. */
export function signOutProblem(): string | null {
  return sessionStorage.getItem("sign-out");
}

/** A path with its parameters. */
export function withQuery(path: string, parameters: Parameters = {}): string {
  const given = Object.entries(parameters).filter(([, value]) => (value ?? "") !== "");
  const query = new URLSearchParams(given.map(([name, value]) => [name, String(value)]));
  return given.length === 0 ? path : `${path}?${String(query).replaceAll("%2F", "/")}`;
}

/** Gets JSON from the API. @throws {@link RequestError} */
export function get<Result>(url: string, signal?: AbortSignal): Promise<Result> {
  return send(url, { signal: signal ?? AbortSignal.timeout(responseMillis) });
}

/** Posts JSON to the API. @throws {@link RequestError} */
export function post<Result>(
  path: string,
  body: object,
  limitMillis: number = responseMillis,
): Promise<Result> {
  const signal = AbortSignal.timeout(limitMillis);
  return send(path, { method: "POST", body: JSON.stringify(body), signal });
}

/**
 * Saves a file of the API, once all of it has arrived. A plain link could not carry the user's
 * token.
 *
 * @param onProgress - Called with the number of bytes so far.
 * @returns The file's name.
 */
export async function download(
  url: string,
  signal: AbortSignal,
  onProgress: (bytes: number) => void,
): Promise<string> {
  const response = await open(url, { signal });
  let bytes = 0;
  const counting = new TransformStream<Uint8Array, Uint8Array>({
    transform: (chunk, controller) => {
      onProgress((bytes += chunk.length));
      controller.enqueue(chunk);
    },
  });
  const file = await new Response(response.body?.pipeThrough(counting)).blob().catch(() => {
    throw new RequestError(
      0,
      "The download broke off, or is too large for this browser. Nothing was saved.",
    );
  });
  const [, name = url] =
    /filename="(.*)"/.exec(response.headers.get("content-disposition") ?? "") ?? [];
  const link = Object.assign(document.createElement("a"), {
    href: URL.createObjectURL(file),
    download: name,
  });
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), responseMillis);
  return name;
}

async function send<Result>(url: string, options: RequestInit): Promise<Result> {
  const response = await open(url, options);
  return JSON.parse(await response.text().catch(() => failSilent(options)));
}

/** Sends a request, and returns a successful response before its body is read. */
async function open(url: string, options: RequestInit): Promise<Response> {
  const token = sessionStorage.getItem("token");
  const user = encodeURIComponent(currentUser() ?? "");
  const headers = token === null ? {} : { Authorization: `Bearer ${token}`, "Quorate-User": user };
  const response = await fetch(`api/${url}`, { ...options, headers }).catch(() =>
    failSilent(options),
  );
  if (response.ok) return response;
  const text = await response.text().catch(() => failSilent(options));
  const isTokenCurrent = !isRenewing && token === sessionStorage.getItem("token");
  if (response.status === 401 && url !== "sign-in" && isTokenCurrent)
    sessionEvents.dispatchEvent(new Event("denied"));
  if (response.status === 431)
    throw new RequestError(431, "This name is too long for the console. Use quoratectl.");
  const isJson = response.headers.get("content-type") === "application/json";
  throw new RequestError(response.status, isJson ? JSON.parse(text).error : text.slice(0, 300));
}

function failSilent({ method }: RequestInit): never {
  const outcome = method === "POST" ? " A change may have been made all the same." : "";
  throw new RequestError(0, `This member does not respond.${outcome}`);
}
