/** API roles in ascending order. Each role includes the permissions of the previous roles. */
export const roles = ["viewer", "operator", "admin"] as const;

/** One of {@link roles}. */
export type Role = (typeof roles)[number];

export function isRole(text: string): text is Role {
  return (roles as readonly string[]).includes(text);
}

/** Payloads require the operator role. Viewers see only metadata. */
export function mayReadPayloads(owner: { readonly role: Role } | null): boolean {
  return owner !== null && covers(owner.role, "operator");
}

/** True if `role` includes everything that `needed` may do. */
export function covers(role: Role, needed: Role): boolean {
  return roles.indexOf(role) >= roles.indexOf(needed);
}
