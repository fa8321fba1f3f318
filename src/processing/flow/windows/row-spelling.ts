// If the columns of a row key spell out the key of a result, no other key that is spelled in the same way can have that
// row. That holds without any record, so such a flow never depends on the claims that it has forgotten.
//
// A spelling has parts that are separated by dots. The first part is a digest of the topic levels that no column has.
// Each further part lists the columns that have one piece: the tenant, the key, or a level of a key that is a topic.
import { qualified } from "../../../foundation/protocol/mod.ts";
import { digestOf } from "./recent-ids.ts";

/** The spelling of a row whose columns do not determine its key. */
export const noSpelling = "";

/** A column is one digit, and later columns are ignored. */
const columnsMax = 36;

/** Stands for a column that tells that a message has no tenant. */
const noTenant = "-";

/** The name of a key in its claims. They outlast the deletion of a tenant, so they must not name its devices. */
export function ownerOf(tenant: string | undefined, keyJson: string): string {
  return tenant === undefined ? keyJson : `#${digestOf(qualified(tenant, keyJson))}`;
}

/** @param owner see {@link ownerOf} @param texts the values of the row key */
export function spellingOf(
  owner: string,
  { tenant, topic }: { readonly tenant: string | undefined; readonly topic: string },
  texts: readonly string[],
): string {
  const columnsWith = (has: (text: string) => boolean): string =>
    texts.map((text, index) => (index < columnsMax && has(text) ? index.toString(columnsMax) : "")).join("");
  const isKey = (text: string): boolean => [JSON.stringify(text), text].some((json) => ownerOf(tenant, json) === owner);
  const ofTenant =
    tenant === undefined
      ? noTenant + columnsWith((text) => text === "null" || text === "")
      : columnsWith((text) => text === tenant);
  if (ofTenant === "") return noSpelling;
  const ofKey = columnsWith(isKey);
  if (ofKey !== "") return `.${ofTenant}.${ofKey}`;
  if (!isKey(topic)) return noSpelling;
  const levels = topic.split("/");
  const ofLevels = levels.map((level) => columnsWith((text) => text === level));
  const rest = digestOf(levels.map((level, index) => (ofLevels[index] === "" ? level : "+")).join("/"));
  return [rest, ofTenant, ...ofLevels.filter((columns) => columns !== "")].join(".");
}

/** True if equal rows with these spellings have the same key. */
export function isSpelledAlike(one: string, other: string): boolean {
  const [[rest, ...pieces], [otherRest, ...otherPieces]] = [one.split("."), other.split(".")];
  if (one === noSpelling || other === noSpelling || rest !== otherRest) return false;
  return pieces.every((columns, at) => columns.split("").some((column) => otherPieces[at]?.includes(column) === true));
}
