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
/** The time limit for a request that goes through all sampled series. */
export const analysisMillis = 300_000;

/** Fires `denied` when the user has to sign in. */
export const sessionEvents: EventTarget = new EventTarget();

/** The name of the signed-in user. */
export function currentUser(): string | null {
  return sessionStorage.getItem("user");
}

/** Gets a token, and keeps it for this tab. @throws {@link RequestError} */
export async function signIn(user: string, password: string): Promise<void> {
  const { token } = await post<{ token: string }>("sign-in", { user, password });
  sessionStorage.setItem("user", user);
  sessionStorage.setItem("token", token);
}

/** Forgets the user's token and name. */
export function signOut(): void {
  sessionStorage.clear();
  location.reload();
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

async function send<Result>(url: string, options: RequestInit): Promise<Result> {
  const token = sessionStorage.getItem("token");
  const user = encodeURIComponent(currentUser() ?? "");
  const headers = token === null ? {} : { Authorization: `Bearer ${token}`, "Quorate-User": user };
  let response: Response;
  let text: string;
  try {
    response = await fetch(`api/${url}`, { ...options, headers });
    text = await response.text();
  } catch {
    const outcome = options.method === "POST" ? " A change may have been made all the same." : "";
    throw new RequestError(0, `This member does not respond.${outcome}`);
  }
  if (response.ok) return JSON.parse(text);
  if (response.status === 401 && url !== "sign-in")
    sessionEvents.dispatchEvent(new Event("denied"));
  if (response.status === 431)
    throw new RequestError(431, "This name is too long for the console. Use quoratectl.");
  const isJson = response.headers.get("content-type") === "application/json";
  throw new RequestError(response.status, isJson ? JSON.parse(text).error : text.slice(0, 300));
}
