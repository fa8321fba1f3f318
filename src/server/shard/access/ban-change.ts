import { banName, type OperatorBan, withBan, withoutBan } from "../../../mqtt/admission/mod.ts";
import { AkasaError } from "../../../foundation/base/mod.ts";

/** Adds or lifts a ban. */
export type BanChange =
  | { readonly kind: "begin"; readonly ban: OperatorBan }
  | { readonly kind: "end"; readonly ban: Pick<OperatorBan, "kind" | "name"> };

/**
 * Returns the text of a ban file after a change, or null if the ban to lift does not exist.
 * @param now milliseconds since 1970
 * @throws AkasaError `usage`: the name is invalid
 */
export function changedBans(text: string, change: BanChange, now: number): string | null {
  const { kind, name: given } = change.ban;
  const name = banName(kind, given);
  if (name === null) throw new AkasaError("usage", `invalid ${kind}: ${JSON.stringify(given)}`);
  return change.kind === "end" ? withoutBan(text, { kind, name }) : withBan(text, { ...change.ban, name }, now);
}
