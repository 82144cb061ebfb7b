import type { Clock } from "../clock.ts";
import { escapeControls } from "../escape-controls.ts";
import type { LogField, Logger, LogLevel } from "../logger.ts";
import { redactUrls } from "../redact.ts";
import { LogQueue, type LogQueueStatus } from "./log-queue.ts";
import type { LogSink } from "./log-sink.ts";

/** Settings of a {@link JsonLogger}. */
export interface JsonLoggerOptions {
  /** Least urgent level that is written. @default "info" */
  readonly level?: LogLevel;
  /** `json`: one object a line; `console`: columns for a human. @default "json" */
  readonly format?: LogFormat;
  /** Lines beyond this many queued bytes of a sink are dropped. @default 4 MiB */
  readonly queueBytesMax?: number;
  /** Children with one of these in the field `component` write `debug` too. @default none */
  readonly debugComponents?: readonly string[];
}

/** The format of log lines, for {@link JsonLoggerOptions}. */
export type LogFormat = "json" | "console";

/**
 * Writes structured lines to one or more sinks without waiting for their readers (B23, C51).
 *
 * Lines look like etcd's: `{"level":"info","ts":"2026-11-22T11:00:00.123000Z",
 * "caller":"src/main.js:40","msg":"…",…}`, with 64-bit integers as decimal strings. With a stuck reader `queueBytesMax`
 * bytes are kept and later lines are dropped; one line tells how many as soon as the reader is
 * back. Other sinks do not notice.
 *
 * @example
 * ```ts
 * const dependencies = { sinks: [openLogSink(2)], clock: new NodeClock() };
 * const logger = new JsonLogger({ level: "info" }, dependencies);
 * logger.child({ component: "wal" }).warn("cut a torn tail", { bytes: 17 });
 * await logger.close(1_000);
 * ```
 */
export class JsonLogger implements Logger {
  readonly debug: Logger["debug"];
  readonly info: Logger["info"];
  readonly warn: Logger["warn"];
  readonly error: Logger["error"];
  readonly child: Logger["child"];
  readonly isEnabled: Logger["isEnabled"];
  readonly #core: LoggerCore;

  constructor(options: JsonLoggerOptions, dependencies: JsonLoggerDependencies) {
    this.#core = new LoggerCore(options, dependencies);
    const root = createLogger(this.#core, {});
    ({ debug: this.debug, info: this.info, warn: this.warn, error: this.error } = root);
    ({ child: this.child, isEnabled: this.isEnabled } = root);
  }

  /** Changes the level of this logger and all its children from the next line on. */
  setLevel(level: LogLevel): void {
    this.#core.level = level;
  }

  /** What is queued and what was lost, in all sinks together; for metrics. */
  status(): LogQueueStatus {
    const each = this.#core.queues.map((queue) => queue.status());
    return {
      queuedBytes: each.reduce((sum, { queuedBytes }) => sum + queuedBytes, 0),
      droppedLines: each.reduce((sum, { droppedLines }) => sum + droppedLines, 0),
    };
  }

  /** Writes an error line, and all that is queued, before returning: for a process that dies. */
  readonly lastWords = (message: string, fields: LogFields = {}): void => {
    const line = this.#core.render("error", message, fields, this.lastWords);
    for (const queue of this.#core.queues) queue.lastWords(line);
  };

  /** Waits until all lines are written, at most so long; false if some are left. */
  async close(deadlineMillis: number): Promise<boolean> {
    const ends = this.#core.queues.map((queue) => queue.flush(deadlineMillis));
    return (await Promise.all(ends)).every((isWritten) => isWritten);
  }
}

/** What a {@link JsonLogger} needs from outside. */
export interface JsonLoggerDependencies {
  /** Each gets every line. */
  readonly sinks: readonly LogSink[];
  readonly clock: Clock;
}

type LogFields = Readonly<Record<string, LogField>>;

/** @param fields - Are added to each line. */
function createLogger(core: LoggerCore, fields: LogFields): Logger {
  const isDebugComponent = core.debugComponents.has(String(fields["component"]));
  const isEnabled = (level: LogLevel): boolean => {
    return isDebugComponent || urgency[level] >= urgency[core.level];
  };
  const at = (level: LogLevel): Logger["info"] => {
    const write = (message: string, more?: LogFields): void => {
      if (!isEnabled(level)) return;
      const line = core.render(level, message, { ...fields, ...more }, write);
      for (const queue of core.queues) queue.push(line);
    };
    return write;
  };
  return {
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    child: (more) => createLogger(core, { ...fields, ...more }),
    isEnabled,
  };
}

/** What a logger and its children share. */
class LoggerCore {
  level: LogLevel;
  readonly debugComponents: ReadonlySet<string>;
  readonly queues: readonly LogQueue[];
  readonly #format: LogFormat;
  readonly #clock: Clock;

  constructor(options: JsonLoggerOptions, dependencies: JsonLoggerDependencies) {
    this.level = options.level ?? "info";
    this.debugComponents = new Set(options.debugComponents ?? []);
    this.#format = options.format ?? "json";
    this.#clock = dependencies.clock;
    const describeLoss = (lines: number): string =>
      this.render(
        "warn",
        "dropped log lines because the reader was stuck",
        { lines },
        describeCaller,
      );
    this.queues = dependencies.sinks.map(
      (sink) => new LogQueue(sink, options.queueBytesMax ?? 4 << 20, describeLoss),
    );
  }

  /** @param callee - The function whose caller the line names. */
  render(level: LogLevel, message: string, fields: LogFields, callee: Callee): string {
    const time = timestamp(this.#clock.wallMillis());
    const caller = describeCaller(callee);
    if (this.#format === "console") {
      const shown = encodeFields(fields);
      const tail = shown === "" ? "" : `\t{${shown.slice(1)}}`;
      // A line break in a message would let a caller forge lines.
      const text = redactUrls(message).replaceAll("\n", "\\n");
      return `${escapeControls(`${time}\t${level.toUpperCase()}\t${caller}\t${text}${tail}`)}\n`;
    }
    const place = `"ts":"${time}","caller":${JSON.stringify(caller)}`;
    const head = `{"level":"${level}",${place},"msg":${JSON.stringify(redactUrls(message))}`;
    return escapeControls(`${head}${encodeFields(fields)}}\n`);
  }
}

type Callee = (...values: never[]) => unknown;

/** Folder, file and line from where a function was called: `member/raft-driver.js:120`. */
function describeCaller(callee: Callee): string {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 1;
  const trace = { stack: "" };
  Error.captureStackTrace(trace, callee);
  Error.stackTraceLimit = stackTraceLimit;
  return /([^/\\(\s]+[/\\])?[^/\\(\s]+:\d+(?=:\d+\)?$)/.exec(trace.stack)?.[0] ?? "unknown";
}

const urgency = { debug: 0, info: 1, warn: 2, error: 3 } as const satisfies Record<
  LogLevel,
  number
>;

/** `2006-01-02T15:04:05.000000Z`, as etcd's logs; the last three digits are always 0. */
function timestamp(wallMillis: number): string {
  return `${new Date(wallMillis).toISOString().slice(0, -1)}000Z`;
}

/** `,"name":value` for each field that is there. URLs lose their secrets. */
function encodeFields(fields: LogFields): string {
  let text = "";
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined) continue;
    const encoded =
      typeof value === "bigint" || (typeof value === "number" && !Number.isFinite(value))
        ? `"${value}"`
        : JSON.stringify(value, (_name, each: unknown) =>
            typeof each === "string" ? redactUrls(each) : each,
          );
    text += `,${JSON.stringify(name)}:${encoded}`;
  }
  return text;
}
