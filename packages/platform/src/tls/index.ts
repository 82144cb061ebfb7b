// For other packages only. These stay because they were released; new ones go into ../internal.ts.
export { Alert, type TlsRefusal } from "./alert.ts";
export { CertificateError } from "./certificate-error.ts";
export { readCertificateFields, type CertificateFields } from "./certificate-fields.ts";
export { trustOptions, type CertificateFiles, type CertificateUse } from "./certificate-files.ts";
export { Certificates, type CertificatesOptions } from "./certificates.ts";
export { DerTag, encodeDer, encodeObjectId } from "./der.ts";
export { checkCaller, checkServerIdentity, commonName } from "./identity.ts";
export { RefusalLog } from "./refusal-log.ts";
export { TlsAcceptor, type Caller, type TlsAcceptorDependencies } from "./tls-acceptor.ts";
