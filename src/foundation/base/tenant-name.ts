/** The rule for tenant names, as it appears in error messages. */
export const tenantNameRule = "1 to 64 ASCII letters, digits, '.', '_' or '-', starting with a letter or digit";

/** The syntax of a tenant name. It excludes every character that has a meaning in topics, URLs or metric labels. */
export const tenantNamePattern: RegExp = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

/** True if the value is a valid tenant name. Names are case-sensitive. */
export function isTenantName(value: unknown): value is string {
  return typeof value === "string" && tenantNamePattern.test(value);
}
