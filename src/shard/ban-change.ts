import { banName, type KeptBan, withBan, withoutBan } from "../admission/mod.ts";
import { WorldError } from "../base/mod.ts";

/** Somebody is to be shut out, or not any more. */
export type BanChange =
  | { readonly kind: "begin"; readonly ban: KeptBan }
  | { readonly kind: "end"; readonly ban: Pick<KeptBan, "kind" | "name"> };

/**
 * The text of a ban file after a change; null: there is no such ban to end.
 * @param now milliseconds since 1970
 * @throws WorldError `usage`: nobody can have this name
 */
export function changedBans(text: string, change: BanChange, now: number): string | null {
  const { kind, name: given } = change.ban;
  const name = banName(kind, given);
  if (name === null) throw new WorldError("usage", `no ${kind} has the name ${JSON.stringify(given)}`);
  return change.kind === "end" ? withoutBan(text, { kind, name }) : withBan(text, { ...change.ban, name }, now);
}
