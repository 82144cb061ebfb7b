import { appendFileSync, copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Costs } from "@quorate/console";
import { HttpError } from "@quorate/http";
import { openRequest, readBody } from "@quorate/operations/io";
import { messageOf, parseFields } from "@quorate/platform";
import { type FoundInstance, findInstances } from "../aggregator/find-instances.ts";
import { tlsOf } from "../aggregator/instance-status.ts";
import type { Context } from "../program/context.ts";
import { requestTo } from "@quorate/operations/series";

/** The series that were heard so far. */
export interface Heard extends Pick<
  Costs,
  "fromMillis" | "untilMillis" | "isListening" | "problem"
> {
  /** Of a file that lists them and no longer changes; undefined if there are none. */
  readonly path: string | undefined;
}

/** Prometheus scrapes at least once a minute by default, and sends its metadata as often. */
const listenMillis = 70_000;
const maxLines = 200_000;
/** While it listens, what was heard is published after this long, and then at twice the time. */
const firstStepMillis = 1_000;

/** Listens to an aggregator for the series that arrive there. All visitors share the result. */
export class Traffic {
  readonly #folder: string;
  readonly #signal: AbortSignal;
  #heard: Heard | undefined;
  #copies = 0;

  /** @param folder - For its files. Whoever made it removes it. */
  constructor(folder: string, signal: AbortSignal) {
    this.#folder = folder;
    this.#signal = signal;
  }

  /**
   * Begins to listen unless that was done before. Only who can find the aggregators sees the result.
   *
   * @param isRenewed - Listen again, unless it still does.
   * @returns Undefined if no aggregator runs.
   */
  async heard(context: Context, isRenewed = false): Promise<Heard | undefined> {
    const [instance] = (await findInstances(context, undefined)).instances;
    if (instance === undefined) return undefined;
    if (this.#heard === undefined || (isRenewed && !this.#heard.isListening))
      void this.#listen(context, instance);
    return this.#heard;
  }

  async #listen({ globals, now }: Context, { url }: FoundInstance): Promise<void> {
    const fromMillis = now();
    const growing = join(this.#folder, "arrivals");
    let [lines, published, dueMillis] = [0, 0, firstStepMillis];
    let heard: Heard = {
      fromMillis,
      untilMillis: fromMillis + listenMillis,
      isListening: true,
      path: undefined,
    };
    this.#heard = heard;
    const publish = (): void => {
      if (lines === published) return;
      const path = join(this.#folder, `series-${++this.#copies}`);
      copyFileSync(growing, path);
      this.#heard = heard = { ...heard, path };
      published = lines;
      dueMillis = 2 * (now() - fromMillis);
    };
    let problem: string | undefined;
    const timer = setInterval(() => now() - fromMillis >= dueMillis && publish(), firstStepMillis);
    try {
      writeFileSync(growing, "");
      const source = { url, tls: await tlsOf(globals), signal: this.#signal };
      const seconds = String(listenMillis / 1_000);
      const request = requestTo(source, "arrivals", [["seconds", seconds]], 2 * listenMillis);
      const { status, text } = await openRequest(request);
      if (status !== 200) {
        const { error } = parseFields(await readBody(text, request.url));
        throw new HttpError(
          502,
          typeof error === "string" ? error : `The aggregator responds with ${status}`,
        );
      }
      let rest = "";
      for await (const piece of text) {
        const whole = (rest + piece).split("\n");
        rest = whole.pop() ?? "";
        appendFileSync(growing, whole.map((line) => `${line}\n`).join(""));
        lines += whole.filter((line) => /^[^#]/.test(line)).length;
        problem ??= whole.find((line) => line.startsWith("# CUT "))?.slice(6);
        if (lines < maxLines && rest.length < 2 ** 20) continue;
        problem = `These are only the first ${lines} series; quoratectl rules top takes all`;
        break;
      }
      publish();
    } catch (error) {
      problem = messageOf(error);
    }
    clearInterval(timer);
    this.#heard = { ...heard, untilMillis: now(), isListening: false, problem };
  }
}
