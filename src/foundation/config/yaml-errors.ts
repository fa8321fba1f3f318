import type * as Yaml from "yaml";

export const tooDeep = "lists or sections are nested too deeply";

const quote = "put text that contains YAML syntax in quotes";

/** Replacements for the library's messages, which quote the source and could reveal a secret. */
const messages: Readonly<Partial<Record<Yaml.ErrorCode, string>>> = {
  ALIAS_PROPS: `an alias (*) cannot have an anchor or a tag; ${quote}`,
  BAD_ALIAS: `invalid alias (*) or anchor (&); ${quote}`,
  BAD_COLLECTION_TYPE: `the tag (!) does not fit its value; ${quote}`,
  BAD_DIRECTIVE: `invalid directive (%); ${quote}`,
  BAD_DQ_ESCAPE: "invalid escape sequence in double quotes; use single quotes, or write \\\\ for a backslash",
  BAD_INDENT: "wrong indentation or an unclosed bracket; expected the items of a list or section in the same column",
  BAD_PROP_ORDER: `misplaced anchor (&) or tag (!); ${quote}`,
  BAD_SCALAR_START: `a value cannot start with this character; ${quote}`,
  BLOCK_AS_IMPLICIT_KEY: `expected one "key: value" per line, indented like its neighbors; ${quote}`,
  BLOCK_IN_FLOW: `expected a comma between the items in { } or [ ]; ${quote}`,
  KEY_OVER_1024_CHARS: "expected a key of at most 1024 characters",
  MISSING_CHAR: "expected a closing quote or bracket, a comma, a dash, a colon or a space",
  MULTILINE_IMPLICIT_KEY: 'expected "key: value" on one line, with a space after the colon',
  MULTIPLE_ANCHORS: `expected at most one anchor (&); ${quote}`,
  MULTIPLE_DOCS: "a second document begins; expected one",
  MULTIPLE_TAGS: `expected at most one tag (!); ${quote}`,
  RESOURCE_EXHAUSTION: tooDeep,
  TAB_AS_INDENT: "expected spaces for indentation, not tabs",
  TAG_RESOLVE_FAILED: `unknown or invalid tag (!); ${quote}`,
  UNEXPECTED_TOKEN: `unexpected character or text; ${quote}`,
};

/** Describes an error or warning of the YAML parser without quoting the source. */
export function yamlErrorText(code: Yaml.ErrorCode): string {
  return messages[code] ?? "invalid YAML";
}
