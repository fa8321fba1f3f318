// One list of all certificates in use, for the metrics and /health.

import type { CertificateStats, CertificateUse, ListenerStats } from "../../server/broker/mod.ts";

/** A certificate counts as expiring this many days before its end. */
const warningDays = 14;

/** The remaining validity of a certificate chain or a set of CAs. */
export interface CertificateExpiry {
  readonly use: CertificateUse;
  readonly name: string;
  readonly file: string;
  /** Negative after the expiry. */
  readonly daysLeft: number;
  readonly isExpiring: boolean;
}

/** Lists each certificate once per listener, connection or authenticator that uses it. */
export function certificateExpiries(
  listeners: readonly Pick<ListenerStats, "name" | "certificates">[],
  others: CertificateStats | undefined,
): CertificateExpiry[] {
  const acme = others?.acme ?? null;
  const presented = listeners.flatMap(({ name, certificates }) =>
    certificates.map(({ file, daysLeft }) => ({ use: "listener" as const, name, file, daysLeft })),
  );
  const all = [...presented, ...(others?.files ?? [])].map((entry) => {
    // A certificate that lasts only days is always near its end. It needs attention if its renewal is long overdue.
    const lifetimeDays = entry.file === acme?.file ? (acme.lifetimeDays ?? Infinity) : Infinity;
    return { ...entry, isExpiring: entry.daysLeft < Math.min(warningDays, lifetimeDays / 6) };
  });
  return [...new Map(all.map((entry) => [JSON.stringify([entry.use, entry.name, entry.file]), entry])).values()];
}
