import { readFileSync } from "node:fs";
import { join } from "node:path";

/** The text of a guide. @param page its file name, such as `flows.md` */
export function manualText(page: string): string {
  return readFileSync(join(import.meta.dirname, "../../docs/guide", page), "utf8");
}
