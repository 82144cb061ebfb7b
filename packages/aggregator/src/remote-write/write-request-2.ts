/**
 * Writes the bodies of remote-write 2.0 requests. Prometheus stores the valid samples of such a request,
 * while it stores all or nothing of a 1.0 request.
 *
 * ```text
 * Request      22 <length> symbol ...  2a <length> TimeSeries ...
 * TimeSeries   0a <length> <indices of symbols: name, value, name, ...>  12 <length> Sample ...
 *              1a <length> Histogram ...  22 <length> Exemplar ...
 * ```
 *
 * Samples and histograms are encoded as in 1.0. The labels of exemplars are indices, too. The first
 * symbol is the empty string.
 */
import { Reader } from "@quorate/api";
import { varintSize, writeVarint } from "@quorate/encoding";
import {
  exemplarsTag,
  fieldOf,
  histogramsTag,
  labelsTag,
  samplesTag,
  SeriesCursor,
} from "../model/write-request.ts";

/** Converts a remote-write 1.0 request to 2.0. Metadata is left out. */
export function toVersion2(request: Uint8Array): Uint8Array {
  const symbols = new Symbols();
  const series: Uint8Array[] = [];
  const cursor = new SeriesCursor(request);
  while (cursor.next()) {
    const fields = [symbols.withIndices(request.subarray(cursor.labelsBegin, cursor.labelsEnd))];
    while (cursor.nextField()) {
      const { fieldTag, content } = cursor;
      if (fieldTag === samplesTag) fields.push(...fieldOf(samplesTag, [content]));
      if (fieldTag === histogramsTag) fields.push(...fieldOf(histogramsTag2, [content]));
      if (fieldTag === exemplarsTag)
        fields.push(...fieldOf(exemplarsTag2, [symbols.withIndices(content)]));
    }
    series.push(Buffer.concat(fieldOf(seriesTag2, fields)));
  }
  return Buffer.concat([...symbols.encode(), ...series]);
}

/** The symbol table of a request: each label name and value once. */
class Symbols {
  /** The index of each symbol, keyed by its bytes read as Latin-1. */
  readonly #indices = new Map([["", 0]]);

  /** Re-encodes a message with its labels (field 1) replaced by indices into the symbol table. */
  withIndices(message: Uint8Array): Uint8Array {
    const indices: number[] = [];
    const others: Uint8Array[] = [];
    const reader = new Reader(message);
    while (reader.offset < reader.end) {
      const begin = reader.offset;
      const tag = reader.tag();
      if (tag === labelsTag) indices.push(...this.#indicesOf(new Reader(reader.view())));
      else {
        reader.skip(tag);
        others.push(message.subarray(begin, reader.offset));
      }
    }
    const packed = Buffer.allocUnsafe(indices.reduce((sum, index) => sum + varintSize(index), 0));
    let at = 0;
    for (const index of indices) at = writeVarint(packed, at, index);
    return Buffer.concat([...fieldOf(labelsTag, [packed]), ...others]);
  }

  encode(): readonly Uint8Array[] {
    return [...this.#indices.keys()].flatMap((text) =>
      fieldOf(symbolTag, [Buffer.from(text, "latin1")]),
    );
  }

  #indicesOf(label: Reader): readonly [name: number, value: number] {
    let [name, value] = [0, 0];
    while (label.offset < label.end) {
      const tag = label.tag();
      if (tag === nameTag) name = this.#indexOf(label.view());
      else if (tag === valueTag) value = this.#indexOf(label.view());
      else label.skip(tag);
    }
    return [name, value];
  }

  #indexOf(bytes: Uint8Array): number {
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
    const index = this.#indices.get(text) ?? this.#indices.size;
    this.#indices.set(text, index);
    return index;
  }
}

const nameTag = 0x0a;
const valueTag = 0x12;
const symbolTag = 0x22;
const seriesTag2 = 0x2a;
const histogramsTag2 = 0x1a;
const exemplarsTag2 = 0x22;
