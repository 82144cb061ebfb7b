import { FailureLog } from "./failure-log.ts";

/** A value from files that may change. While they cannot be used, the last good value stays. */
export class Reloadable<Value> {
  readonly #read: (last: Value | undefined) => Value;
  readonly #failures: FailureLog;
  #value: Value;

  /**
   * @param read - Reads the files, or throws. It gets the value in use; undefined the first time.
   * @param logFailure - Called once for each reason why a reload fails.
   * @throws The error of the first read, since there is no good value yet.
   */
  constructor(read: (last: Value | undefined) => Value, logFailure: (reason: string) => void) {
    this.#read = read;
    this.#failures = new FailureLog(logFailure);
    this.#value = read(undefined);
  }

  get value(): Value {
    return this.#value;
  }

  /** Whether the present files cannot be used. */
  get hasFailed(): boolean {
    return this.#failures.reason !== undefined;
  }

  /** Reads the files again. It never throws. @returns The value in use afterwards. */
  reload(): Value {
    try {
      this.#value = this.#read(this.#value);
      this.#failures.succeeded();
    } catch (error) {
      this.#failures.failed(error);
    }
    return this.#value;
  }
}
