import { wrongField } from "../problem.ts";
import type { ExpectedTags } from "./rule-changes.ts";

/**
 * Parses an If-Match header. Weak tags count too, because a proxy that compresses a response marks its tag as weak.
 * @throws Problem if the header is neither `*` nor a list of tags
 */
export function expectedTags(header: string): ExpectedTags {
  if (header.trim() === "*") return null;
  return header.split(",").map((item) => {
    const tag = /^(?:W\/)?("?)([^\s"]+)\1$/.exec(item.trim())?.[2];
    if (tag === undefined) throw wrongField("headers.if-match", "an ETag in quotation marks, or *");
    return tag;
  });
}
