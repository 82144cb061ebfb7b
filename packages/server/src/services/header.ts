import { encodeResponseHeader, int64Size, uint64Size, Writer } from "@quorate/api";

/** The variable part of a response header. The encoder adds the ids of the member. */
export interface HeaderValues {
  readonly revision: number;
  readonly raftTerm: number;
}

/**
 * Writes `ResponseHeader`s. The two ids never change while a member runs, so they are encoded once.
 */
// Hot: part of every response.
export class HeaderEncoder {
  readonly #ids: Uint8Array;
  #last: (HeaderValues & { readonly field: Uint8Array }) | undefined;

  constructor(ids: { readonly clusterId: bigint; readonly memberId: bigint }) {
    this.#ids = encodeResponseHeader(ids);
  }

  /** The size of field 1, which holds the header, with its tag and length. */
  fieldSize({ revision, raftTerm }: HeaderValues): number {
    const revisionSize = revision === 0 ? 0 : 1 + int64Size(revision);
    const termSize = raftTerm === 0 ? 0 : 1 + uint64Size(raftTerm);
    return 2 + this.#ids.length + revisionSize + termSize;
  }

  /** Writes field 1. The writer must have room for {@link HeaderEncoder.fieldSize} bytes. */
  writeField(writer: Writer, values: HeaderValues): void {
    writer.byte(0x0a);
    const lengthAt = writer.offset++;
    writer.raw(this.#ids);
    if (values.revision !== 0) {
      writer.byte(0x18);
      writer.varint(values.revision);
    }
    if (values.raftTerm !== 0) {
      writer.byte(0x20);
      writer.varint(values.raftTerm);
    }
    // Two ids, two varints: always below 128 bytes.
    writer.bytes[lengthAt] = writer.offset - lengthAt - 1;
  }

  /** Field 1 in an array of its own: the whole response to most writes. */
  fresh(revision: number, raftTerm: number): Uint8Array {
    const values = { revision, raftTerm };
    const writer = new Writer(this.fieldSize(values));
    this.writeField(writer, values);
    return writer.finish();
  }

  /** Field 1 in an array shared by all responses of a revision. Must not be changed. */
  field(revision: number, raftTerm: number): Uint8Array {
    const last = this.#last;
    if (last?.revision === revision && last.raftTerm === raftTerm) return last.field;
    const field = this.fresh(revision, raftTerm);
    this.#last = { revision, raftTerm, field };
    return field;
  }
}
