/** Encodes and decodes remote write 1.0 with protobufjs, independently of the code under test. */
import protobuf from "protobufjs";

type Labels = readonly { readonly name: string; readonly value: string }[];

/**
 * A `TimeSeries`. A sample's value is given as its 64 bits in decimal, which preserves every NaN.
 */
export interface Series {
  readonly labels: Labels;
  readonly samples?: readonly { readonly bits?: string; readonly timestamp?: number }[];
  readonly exemplars?: readonly object[];
  readonly histograms?: readonly object[];
}

export interface Request {
  readonly timeseries?: readonly Series[];
  readonly metadata?: readonly { readonly help: string }[];
}

const type = protobuf
  .parse(`
    syntax = "proto3";
    message Request { repeated Series timeseries = 1; repeated Metadata metadata = 3; }
    message Metadata { string help = 4; }
    message Label { string name = 1; string value = 2; }
    message Sample { fixed64 bits = 1; int64 timestamp = 2; int64 start = 3; }
    message Exemplar { repeated Label labels = 1; int64 timestamp = 3; }
    message Histogram { sint32 schema = 4; int64 timestamp = 15; repeated double custom_values = 16; }
    message Series {
      repeated Label labels = 1;
      repeated Sample samples = 2;
      repeated Exemplar exemplars = 3;
      repeated Histogram histograms = 4;
    }
  `)
  .root.lookupType("Request");

export function encodeRequest(request: Request): Uint8Array {
  return type.encode(type.fromObject(request)).finish();
}

/** Decodes a request. The timestamps in the result are strings. */
export function decodeRequest(bytes: Uint8Array): Request {
  return type.toObject(type.decode(bytes), { longs: String });
}
