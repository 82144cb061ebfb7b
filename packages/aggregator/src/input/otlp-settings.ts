import { type Address, address, list, type Settings } from "@quorate/program";

/** The settings for receiving OTLP. */
export interface OtlpOptions {
  /** The address to listen on for OTLP over gRPC; undefined to receive it only over HTTP. */
  readonly otlpGrpcAddress: Address | undefined;
  readonly otlpPromoteResourceAttributes: readonly string[];
}

/** The flags for {@link OtlpOptions}. */
export const otlpSettings: Settings<OtlpOptions> = {
  otlpGrpcAddress: address({ help: "address for OTLP over gRPC, such as 127.0.0.1:4317" }),
  otlpPromoteResourceAttributes: list({
    help: "OTLP resource attributes to add as labels to their series, such as k8s.pod.name",
  }),
};
