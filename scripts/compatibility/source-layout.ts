// Finds files in another checkout. Up to version 0.4.0, the layers were directly in src/, with their fixtures inside.
import { existsSync } from "node:fs";
import { join } from "node:path";

/** The path of a file in the checkout `tree`: `earlier` if the checkout has that file, and otherwise `current`. */
export function checkoutFile(tree: string, current: string, earlier: string): string {
  return join(tree, existsSync(join(tree, earlier)) ? earlier : current);
}

/** The path of a file of the `cli` layer, such as `main.ts`, in a checkout of any version. */
export function cliFile(tree: string, name: string): string {
  return checkoutFile(tree, `src/admin/cli/${name}`, `src/cli/${name}`);
}
