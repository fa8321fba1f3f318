import { type TInteger, type TOptional, type TSchema, type TString, Type } from "typebox";
import { isCursor, pageItemsMax } from "../../../server/operations/mod.ts";
import { wrongField } from "../problem.ts";
import { orNull } from "./schema-types.ts";

/** The pagination parameters of every list. */
export const pageQuery: { readonly after: TOptional<TString>; readonly limit: TOptional<TInteger> } = {
  after: Type.Optional(
    Type.String({ description: "Cursor: `next` of the previous page. Omit it for the first page." }),
  ),
  limit: Type.Optional(
    Type.Integer({ minimum: 1, maximum: pageItemsMax, description: "Maximum number of items. Default 100." }),
  ),
};

/** Returns the schema of one page of a list. */
export function pageOf(item: TSchema): TSchema {
  return Type.Object({
    items: Type.Array(item),
    next: orNull(Type.String(), { description: "Cursor of the next page. Null on the last page." }),
    incomplete: Type.Boolean({ description: "True if a shard did not respond, so items may be missing." }),
  });
}

/** @throws Problem if `after` is not a valid cursor */
export function readPage({ after, limit }: { readonly after?: string; readonly limit?: number }): {
  readonly after: string | null;
  readonly limit: number;
} {
  if (after !== undefined && !isCursor(after))
    throw wrongField("query.after", "the `next` cursor of the previous page");
  return { after: after ?? null, limit: limit ?? 100 };
}
