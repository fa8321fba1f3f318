/** Automatic TLS: obtains and renews a certificate by ACME (RFC 8555), alone or together with other nodes. */
export { AutomaticCertificate, type AutomaticCertificateOptions } from "./automatic-certificate.ts";
export { MemoryDocument, type SharedDocument } from "./shared-document.ts";
