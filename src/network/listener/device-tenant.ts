// A certificate of the device CA names its tenant as the organization. The signature keeps the device in that tenant
// even if the CA's lists are lost or restored.

/** The unit that tells such a certificate from a certificate whose organization is only a description. */
export const tenantUnit = "akasa-tenant";

const tenantSubject = new RegExp(`^CN=(?:\\\\.|[^\\\\,])+,OU=${tenantUnit},O=([\\w.-]+)$`, "s");

/** Returns the tenant in a subject as RFC 4514 writes it. The caller has to check the issuer. */
export function tenantInSubject(subject: string | null): string | undefined {
  return tenantSubject.exec(subject ?? "")?.[1];
}

/** Returns the name under which all certificates of a user are revoked. */
export function holderName(name: string, tenant: string | undefined): string {
  return tenant === undefined ? name : `${name}\ttenant=${tenant}`;
}
