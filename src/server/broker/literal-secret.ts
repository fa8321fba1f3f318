import { decodeText } from "../../foundation/base/mod.ts";
import { readYaml } from "../../foundation/config/mod.ts";

/** Follows the key of a literal secret in an error message. */
export const secretAdvice =
  "a cluster does not replicate secrets; put it in a connection file or an environment variable";

const secretName = /(?:pass(?:word|wd|phrase)|secret|token|authorization|(?:api|access|private)[-_]?key|cookie)$/i;
const urlWithPassword = /:\/\/[^\s/:@]*:[^\s/@]+@/;
const reference = /\$\{(?:env|file):[^}]+\}/;
/** An expression that is only a string constant. */
const constant = /^\s*(?:"[^"]+"|'[^']+')\s*$/;

/**
 * Finds a literal secret in the YAML of a flow or rule, and returns its key. It recognizes URLs with a password, and
 * module options and constant expressions whose names suggest a secret.
 */
export function literalSecretIn(yaml: Uint8Array): string | null {
  return find(readYaml(decodeText(yaml)).values, [])?.join(".") ?? null;
}

function find(value: unknown, path: readonly string[]): readonly string[] | null {
  if (typeof value === "string") {
    if (value === "" || reference.test(value)) return null;
    const isLiteral = path.includes("options") || constant.test(value);
    return urlWithPassword.test(value) || (isLiteral && secretName.test(path.at(-1) ?? "")) ? path : null;
  }
  if (typeof value !== "object" || value === null) return null;
  for (const [key, inner] of Object.entries(value)) {
    const found = find(inner, [...path, key]);
    if (found !== null) return found;
  }
  return null;
}
