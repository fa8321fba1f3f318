import type { CertificateStats, CertificateUse, ListenerStats } from "../broker/mod.ts";
import { certificateExpiries } from "../telemetry/mod.ts";

const subjects: Readonly<Record<CertificateUse, (name: string) => string>> = {
  listener: (name) => `listener ${name}: its certificate`,
  listener_ca: (name) => `listener ${name}: a CA certificate for clients`,
  cluster: () => "cluster: the certificate of this node",
  cluster_ca: () => "cluster: a CA certificate",
  flow_client: (name) => `connection ${name}: its client certificate`,
  flow_ca: (name) => `connection ${name}: a CA certificate`,
  authenticator_client: (name) => `authenticator ${name}: its client certificate`,
  authenticator_ca: (name) => `authenticator ${name}: a CA certificate`,
  acme_ca: () => "acme: a CA certificate of the directory",
};

/** Returns the certificate warnings for /health, which is unauthenticated and therefore quotes no error. */
export function certificateWarnings(
  listeners: readonly Pick<ListenerStats, "name" | "certificates">[],
  others: CertificateStats | undefined,
): string[] {
  const warnings = certificateExpiries(listeners, others)
    .filter(({ isExpiring }) => isExpiring)
    .map(({ use, name, daysLeft }) => `${subjects[use](name)} ${expiryText(daysLeft)}`);
  const acme = others?.acme ?? null;
  if (acme?.hasCertificate === false) warnings.push("acme: no certificate for the configured domains yet");
  if ((acme?.failures ?? 0) > 0) warnings.push("acme: the last order failed; see the log");
  if (acme?.isSynchronized === false) warnings.push("acme: synchronization is failing on this node; see the log");
  return [...new Set(warnings)];
}

function expiryText(daysLeft: number): string {
  if (daysLeft <= 0) return "has expired";
  return daysLeft < 2 ? `expires in ${Math.floor(daysLeft * 24)} h` : `expires in ${Math.floor(daysLeft)} days`;
}
