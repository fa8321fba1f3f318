/**
 * Returns how much an owner may still use of a limit that all tenants share. An owner is a tenant, or all clients
 * without a tenant together.
 *
 * A sole owner can use exactly the limit. Beyond the limit there is a reserve of the same size, of which an owner gets
 * at most half of what is left, less its present usage. So an owner that has filled the limit blocks only itself, and
 * the total stays below twice the limit.
 *
 * @param own the owner's usage
 * @param total the usage of all owners
 */
export function shareLeft(own: number, total: number, limit: number): number {
  return limit - (Math.min(own, total) + total) / 2;
}
