/** Hooks that poll the API, and that track the user's actions. */
import { useEffect, useRef, useState } from "preact/hooks";
import { get, RequestError } from "./requests.ts";

/** The last response for a URL, and the error if the latest request failed. */
export interface Live<Data> {
  readonly data: Data | undefined;
  /** When the response arrived. */
  readonly atMillis: number;
  /** The URL that the data came from. It lags behind while new parameters are being requested. */
  readonly url: string;
  readonly error: RequestError | undefined;
  /** Whether the pending request is taking unusually long. */
  readonly isLate: boolean;
  refresh(): void;
}

/** How often to poll. */
export interface PollOptions {
  /** The pause between two requests. @default 1500 */
  readonly pauseMillis?: number;
  /**
   * Whether a request scans the store. The pause then grows with the response time, to limit the
   * load.
   */
  readonly isScan?: boolean;
}

const scanFactor = 6;
const scanPauseMillisMax = 30_000;
const lateMillis = 5_000;
/**
 * Time limit for a response. A page needs up to 25 round trips to the store, which may be a second
 * each.
 */
const responseMillis = 60_000;

/**
 * Polls a URL while the tab is visible. If only the URL's parameters change, the old data stay
 * until the new have arrived.
 */
export function useLive<Data>(
  url: string,
  { pauseMillis = 1_500, isScan = false }: PollOptions = {},
): Live<Data> {
  const [state, setState] = useState<Omit<Live<Data>, "refresh">>({
    data: undefined,
    atMillis: 0,
    url,
    error: undefined,
    isLate: false,
  });
  const [round, setRound] = useState(0);
  useEffect(() => {
    let isOver = false;
    let asking = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const ask = async (): Promise<void> => {
      const beganMillis = Date.now();
      asking = new AbortController();
      timer = setTimeout(() => asking.abort(), responseMillis);
      const late = setTimeout(
        () => setState((before) => ({ ...before, isLate: true })),
        lateMillis,
      );
      const outcome = await get<Data>(url, asking.signal).then(
        (data) => ({ data, url, atMillis: Date.now(), error: undefined }),
        (cause: unknown) => {
          const error = cause instanceof RequestError ? cause : new RequestError(0, String(cause));
          // A 401 is not shown as an error: the sign-in form appears instead.
          if (error.status === 401) return { error: undefined };
          // After a 403 the data are cleared, since the user may no longer see them.
          return error.status === 403 ? { error, data: undefined } : { error };
        },
      );
      clearTimeout(late);
      if (isOver) return;
      clearTimeout(timer);
      setState((before) => ({ ...before, ...outcome, isLate: false }));
      const millis =
        isScan && outcome.error === undefined ? scanFactor * (Date.now() - beganMillis) : 0;
      timer = setTimeout(askIfVisible, Math.max(pauseMillis, Math.min(millis, scanPauseMillisMax)));
    };
    const askIfVisible = (): void => {
      if (isOver) return;
      if (!document.hidden) void ask();
      else document.addEventListener("visibilitychange", askIfVisible, { once: true });
    };
    void ask();
    return () => {
      isOver = true;
      clearTimeout(timer);
      asking.abort();
    };
  }, [url, round]);
  return { ...state, refresh: () => setRound((before) => before + 1) };
}

/** The current time. The calling component renders again every second. */
export function useNow(): number {
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick((before) => before + 1), 1_000);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}

/** An operation that the user starts, and its outcome. */
export interface Action<Result> {
  readonly result: Result | undefined;
  readonly error: Error | undefined;
  readonly isBusy: boolean;
  /** Starts the work. If runs overlap, only the outcome of the last is kept. */
  run(work: () => Promise<Result>): void;
}

/**
 * Tracks an operation that the user starts, such as saving a key.
 *
 * @param basis - All that the outcome depends on. The outcome is only given while these values are
 *   the ones that the operation began with, so that no verdict outlives its cause.
 */
export function useAction<Result = void>(basis: readonly unknown[] = []): Action<Result> {
  const idle = { result: undefined, error: undefined, isBusy: false };
  type State = Omit<Action<Result>, "run"> & { readonly basis: readonly unknown[] };
  const [state, setState] = useState<State>({ ...idle, basis });
  const last = useRef<unknown>(undefined);
  const holds = (earlier: State): boolean =>
    earlier.basis.every((value, at) => Object.is(value, basis[at]));
  const run = (work: () => Promise<Result>): void => {
    last.current = work;
    setState((before) => ({ ...(holds(before) ? before : idle), basis, isBusy: true }));
    work().then(
      (result) => last.current === work && setState({ ...idle, basis, result }),
      (error: Error) => last.current === work && setState({ ...idle, basis, error }),
    );
  };
  return { ...(holds(state) ? state : idle), run };
}
