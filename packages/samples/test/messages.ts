import protobuf from "protobufjs";

/** The senders' protobuf schemas, for encoding test requests with an independent implementation. */
const { root } = protobuf.parse(`
  syntax = "proto3";

  message Label { string name = 1; string value = 2; }
  message Sample { double value = 1; int64 timestamp = 2; int64 start_timestamp = 3; }
  message Exemplar { repeated Label labels = 1; double value = 2; int64 timestamp = 3; }
  message Histogram {
    message BucketSpan { sint32 offset = 1; uint32 length = 2; }
    oneof count { uint64 count_int = 1; double count_float = 2; }
    double sum = 3;
    sint32 schema = 4;
    double zero_threshold = 5;
    oneof zero_count { uint64 zero_count_int = 6; double zero_count_float = 7; }
    repeated BucketSpan negative_spans = 8;
    repeated sint64 negative_deltas = 9;
    repeated double negative_counts = 10;
    repeated BucketSpan positive_spans = 11;
    repeated sint64 positive_deltas = 12;
    repeated double positive_counts = 13;
    int32 reset_hint = 14;
    int64 timestamp = 15;
    repeated double custom_values = 16;
    int64 start_timestamp = 17;
  }

  message WriteRequest {
    message Metadata { int32 type = 1; string metric_family_name = 2; string help = 4; string unit = 5; }
    message TimeSeries {
      repeated Label labels = 1;
      repeated Sample samples = 2;
      repeated Exemplar exemplars = 3;
      repeated Histogram histograms = 4;
      bytes stream_note = 13;
      int32 kind_note = 14;
      int64 start_note = 15;
    }
    repeated TimeSeries timeseries = 1;
    repeated Metadata metadata = 3;
  }

  message Request {
    message Metadata { int32 type = 1; uint32 help_ref = 3; uint32 unit_ref = 4; }
    message Exemplar2 { repeated uint32 labels_refs = 1; double value = 2; int64 timestamp = 3; }
    message TimeSeries {
      repeated uint32 labels_refs = 1;
      repeated Sample samples = 2;
      repeated Histogram histograms = 3;
      repeated Exemplar2 exemplars = 4;
      Metadata metadata = 5;
      int64 created_timestamp = 6;
    }
    repeated string symbols = 4;
    repeated TimeSeries timeseries = 5;
  }

  message AnyValue {
    message Values { repeated AnyValue values = 1; }
    message Pairs { repeated KeyValue values = 1; }
    oneof value {
      string string_value = 1;
      bool bool_value = 2;
      int64 int_value = 3;
      double double_value = 4;
      Values array_value = 5;
      Pairs kvlist_value = 6;
      bytes bytes_value = 7;
    }
  }
  message KeyValue { string key = 1; AnyValue value = 2; }
  message ExportMetricsServiceRequest {
    message OtlpExemplar {
      fixed64 time_unix_nano = 2;
      oneof value { double as_double = 3; sfixed64 as_int = 6; }
      bytes span_id = 4;
      bytes trace_id = 5;
      repeated KeyValue filtered_attributes = 7;
    }
    message Point {
      fixed64 start_time_unix_nano = 2;
      fixed64 time_unix_nano = 3;
      oneof value { double as_double = 4; sfixed64 as_int = 6; }
      repeated OtlpExemplar exemplars = 5;
      repeated KeyValue attributes = 7;
      uint32 flags = 8;
    }
    message HistogramPoint {
      fixed64 start_time_unix_nano = 2;
      fixed64 time_unix_nano = 3;
      fixed64 count = 4;
      optional double sum = 5;
      repeated fixed64 bucket_counts = 6;
      repeated double explicit_bounds = 7;
      repeated OtlpExemplar exemplars = 8;
      repeated KeyValue attributes = 9;
      uint32 flags = 10;
      optional double min = 11;
      optional double max = 12;
    }
    message SummaryPoint {
      message Quantile { double quantile = 1; double value = 2; }
      fixed64 start_time_unix_nano = 2;
      fixed64 time_unix_nano = 3;
      fixed64 count = 4;
      double sum = 5;
      repeated Quantile quantile_values = 6;
      repeated KeyValue attributes = 7;
    }
    message ExponentialPoint {
      message Buckets { sint32 offset = 1; repeated uint64 bucket_counts = 2; }
      repeated KeyValue attributes = 1;
      fixed64 time_unix_nano = 3;
      fixed64 count = 4;
      optional double sum = 5;
      sint32 scale = 6;
      fixed64 zero_count = 7;
      Buckets positive = 8;
      Buckets negative = 9;
      uint32 flags = 10;
    }
    message Gauge { repeated Point data_points = 1; }
    message Sum {
      repeated Point data_points = 1;
      int32 aggregation_temporality = 2;
      bool is_monotonic = 3;
    }
    message OtlpHistogram {
      repeated HistogramPoint data_points = 1;
      int32 aggregation_temporality = 2;
    }
    message Exponential {
      repeated ExponentialPoint data_points = 1;
      int32 aggregation_temporality = 2;
    }
    message Summary { repeated SummaryPoint data_points = 1; }
    message Metric {
      string name = 1;
      string description = 2;
      string unit = 3;
      oneof data {
        Gauge gauge = 5;
        Sum sum = 7;
        OtlpHistogram histogram = 9;
        Exponential exponential_histogram = 10;
        Summary summary = 11;
      }
    }
    message Scope { string name = 1; string version = 2; repeated KeyValue attributes = 3; }
    message ScopeMetrics { Scope scope = 1; repeated Metric metrics = 2; string schema_url = 3; }
    message Resource { repeated KeyValue attributes = 1; }
    message ResourceMetrics { Resource resource = 1; repeated ScopeMetrics scope_metrics = 2; }
    repeated ResourceMetrics resource_metrics = 1;
  }
`);

/** Encodes a message from fields in camel case. */
export function encode(type: string, fields: object): Uint8Array {
  const message = root.lookupType(type);
  return new Uint8Array(message.encode(message.fromObject(fields)).finish());
}

/** Decodes a message. Empty lists are present, and 64-bit integers become numbers. */
export function decode(type: string, bytes: Uint8Array): unknown {
  const message = root.lookupType(type);
  return message.toObject(message.decode(bytes), { arrays: true, longs: Number, bytes: String });
}
