import { Certificates, type Logger } from "@quorate/platform";
import type { ServerOptions } from "../config/options.ts";
import type { NodeMetrics } from "../node/node-metrics.ts";
import { makeSelfSigned } from "./self-signed.ts";
import type { TlsSettings } from "./tls-settings.ts";

/** Makes the certificates that a member signs itself. Call it before {@link openCertificates}. */
export async function makeOwnCertificates({
  clientTls,
  peerTls,
}: ServerOptions["member"]): Promise<void> {
  for (const selfSigned of [clientTls?.selfSigned, peerTls?.selfSigned])
    if (selfSigned !== undefined) await makeSelfSigned(selfSigned);
}

/** Loads the certificates of one side. @throws CertificateError for files that cannot be used. */
export function openCertificates(settings: TlsSettings, logger: Logger): Certificates {
  const { selfSigned, minVersion, maxVersion, ciphers } = settings;
  const protocol = { minVersion, maxVersion, ...(ciphers !== undefined && { ciphers }) };
  // If this member signs its own certificate, so do the others.
  const isServerVerified = selfSigned === undefined;
  return new Certificates({ ...settings, protocol, isServerVerified }, logger);
}

/**
 * Shows in the metrics when the certificates in use expire, and whether newer ones were refused.
 */
export function reportCertificates(
  { registry, instruments }: NodeMetrics,
  sides: Readonly<Record<"client" | "peer", Certificates | undefined>>,
): void {
  registry.onCollect(() => {
    for (const listener of ["client", "peer"] as const) {
      const certificates = sides[listener];
      if (certificates === undefined) continue;
      for (const [usage, millis] of certificates.expiries) {
        instruments.quorate_certificate_expiry_timestamp_seconds
          .with({ listener, usage })
          .set(millis / 1_000);
      }
      instruments.quorate_certificate_reload_failed
        .with({ listener })
        .set(Number(certificates.hasReloadFailed));
    }
  });
}
