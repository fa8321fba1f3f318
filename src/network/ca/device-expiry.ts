// Decides when a device needs a renewal. The certificates belong to one user, the oldest first.

/** How long before its expiry a device certificate is reported and renewed. */
export const deviceRenewalDays = 30;

/** The fields of a `DeviceRecord` that decide. */
interface Dated {
  readonly serial: string;
  readonly expires: string;
  readonly state: string;
}

/** True if a certificate has expired, or expires within {@link deviceRenewalDays}. */
export function isDue(certificate: Dated | undefined, now: number): boolean {
  return certificate !== undefined && Date.parse(certificate.expires) < now + deviceRenewalDays * 86_400_000;
}

/** Returns the unrevoked certificate that expires last. */
export function longestLived<Certificate extends Dated>(certificates: readonly Certificate[]): Certificate | undefined {
  const current = certificates.filter(({ state }) => state !== "revoked");
  return current.toSorted((one, other) => Date.parse(one.expires) - Date.parse(other.expires)).at(-1);
}

/**
 * Returns the unrevoked certificate of the device's last login, or else the certificate that expires last.
 * @param logins the time of the last login, by serial number
 */
export function certificateInUse<Certificate extends Dated>(
  certificates: readonly Certificate[],
  logins: ReadonlyMap<string, number>,
): Certificate | undefined {
  const timeOf = ({ serial }: Dated): number => logins.get(serial) ?? 0;
  const used = certificates.filter(({ serial, state }) => state !== "revoked" && logins.has(serial));
  return used.toSorted((one, other) => timeOf(one) - timeOf(other)).at(-1) ?? longestLived(certificates);
}
