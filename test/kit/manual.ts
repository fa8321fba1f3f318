import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

const docs = join(import.meta.dirname, "../../docs");

/**
 * The text of a topic of the manual: its how-to page, followed by its reference page.
 * @param page the file name of both pages, such as `flows.md`
 * @throws if neither page exists
 */
export function manualText(page: string): string {
  const paths = ["guide", "reference/topics"].map((folder) => join(docs, folder, page)).filter(existsSync);
  if (paths.length === 0) throw new Error(`the manual has no page ${page}`);
  return paths.map((path) => readFileSync(path, "utf8")).join("\n");
}
