// The lines that record suspended tenants, in a file of their own or among the bans of a cluster. They have the form of
// comments, because a node of an earlier release rejects all bans if one line is unknown.

const prefix = "#suspended-tenant ";

/** Returns the names of the suspended tenants. */
export function suspendedIn(text: string): Set<string> {
  const lines = text.split(/[\r\n]/).filter((line) => line.startsWith(prefix));
  return new Set(lines.map((line) => line.slice(prefix.length).trim()));
}

/** Returns the text with exactly these suspensions, and all its other lines. */
export function withSuspended(text: string, tenants: Iterable<string>): string {
  const others = text.split(/[\r\n]/).filter((line) => line !== "" && !line.startsWith(prefix));
  return [...others, ...Array.from(tenants, (tenant) => prefix + tenant)].map((line) => `${line}\n`).join("");
}

/** Suspends or resumes tenants. */
export interface SuspensionChange {
  readonly tenants: readonly string[];
  readonly suspended: boolean;
}

/** Returns the suspended tenants after a change, or null if the change has no effect. */
export function changedSuspensions(before: ReadonlySet<string>, change: SuspensionChange): Set<string> | null {
  const tenants = new Set(change.tenants);
  const after = change.suspended ? before.union(tenants) : before.difference(tenants);
  return after.size === before.size ? null : after;
}
