import { compress } from "../model/compress.ts";
import {
  compressedBody,
  extrasOf,
  plainBody,
  type QueuedRequest,
  samplesOf,
} from "../model/queued-request.ts";
import type { Extras } from "../model/write-request.ts";
import { encodePoints, isSample, type Point, pointsOf } from "./request-points.ts";
import { toVersion1, toVersion2 } from "./write-request-2.ts";

/**
 * A queued request on its way to one receiver. Each form of it is computed once, when it is needed.
 */
export class Outgoing {
  readonly request: QueuedRequest;
  /**
   * Whether a previous leader may have sent these samples. Rejections as duplicates are then no
   * error.
   */
  readonly isRepeated: boolean;
  readonly extras: Extras;
  #version1: Uint8Array | undefined;
  #version2: { readonly body: Uint8Array; readonly rest: Uint8Array } | undefined;
  #samples: number | undefined;
  #points: readonly Point[] | undefined;

  constructor(request: QueuedRequest, isRepeated: boolean = false) {
    this.request = request;
    this.isRepeated = isRepeated;
    this.extras = extrasOf(request);
  }

  /** The value of `X-Scope-OrgID`; empty for no tenant. */
  get tenant(): string {
    return this.request.destination.tenant;
  }

  get samples(): number {
    return (this.#samples ??= samplesOf(this.request));
  }

  get points(): readonly Point[] {
    return (this.#points ??= pointsOf(plainBody(this.request)));
  }

  /** The compressed body in remote write 1.0. */
  get version1(): Uint8Array {
    const { request, extras } = this;
    return (this.#version1 ??=
      extras.hasStartTimes === true
        ? compressedBody({ destination: request.destination, body: toVersion1(plainBody(request)) })
        : compressedBody(request));
  }

  /** The compressed body in remote write 2.0, and the uncompressed rest that only 1.0 can carry. */
  get version2(): { readonly body: Uint8Array; readonly rest: Uint8Array } {
    if (this.#version2 !== undefined) return this.#version2;
    const { body, rest } = toVersion2(plainBody(this.request));
    return (this.#version2 = { body: compress(body), rest });
  }

  /** Another request for the same tenant. */
  with(body: Uint8Array): Outgoing {
    const { destination, isOld = false } = this.request;
    return new Outgoing({ destination, isOld, body }, this.isRepeated);
  }

  /** A request with only the newest sample, which a receiver that has it accepts again. */
  newest(): Outgoing | undefined {
    let newest: Point | undefined;
    for (const point of this.points)
      if (isSample(point) && point.timeMillis >= (newest?.timeMillis ?? -Infinity)) newest = point;
    return newest && this.with(encodePoints([newest]));
  }

  /**
   * A request with only the oldest sample of one series; undefined unless there are several series.
   * Consecutive turns pick series that lie far apart.
   */
  oneSeries(turn: number): Outgoing | undefined {
    const samples = this.points.filter(isSample);
    const key = samples[Math.floor(((turn * goldenRatio) % 1) * samples.length)]?.key;
    const first = samples.find((each) => each.key === key);
    if (first === undefined || samples.every((each) => each.key === key)) return undefined;
    return this.with(encodePoints([first]));
  }
}

const goldenRatio = 0.618_034;
