/**
 * Translates the JavaScript syntax of regular expressions to RE2. The library's own translation covers escapes and
 * named groups; this file adds the constructs that RE2 rejects or reads differently.
 */

/** The characters of `\s` in JavaScript, and all others. In RE2, `\s` is ASCII only. */
const spaces = String.raw`\t-\r \xa0\x{1680}\x{2000}-\x{200a}\x{2028}\x{2029}\x{202f}\x{205f}\x{3000}\x{feff}`;
const nonSpaces =
  String.raw`\x00-\x08\x0e-\x1f!-\x9f\xa1-\x{167f}\x{1681}-\x{1fff}\x{200b}-\x{2027}\x{202a}-\x{202e}` +
  String.raw`\x{2030}-\x{205e}\x{2060}-\x{2fff}\x{3001}-\x{fefe}\x{ff00}-\x{10ffff}`;

/** The largest count of one repetition in RE2, and the largest count that is split into several repetitions. */
const countMax = 1000;
const splitCountMax = 16_384;

const escape = String.raw`\\u[dD][89abAB]\w\w\\u[dD][c-fC-F]\w\w|\\[pPux]\{[^}]*\}|\\u[\da-fA-F]{4}|\\x[\da-fA-F]{2}|\\c[a-zA-Z]|\\.`;
const characterClass = String.raw`\[(?:\[:\^?[a-z]+:\]|\\.|[^\]\\])*\]`;
const tokens = new RegExp(
  String.raw`\\Q.*?(?:\\E|$)|\(\?<?[=!]|\\[1-9]|\\k<|(${escape}|${characterClass}|.)(?:\{(\d+)(,\d*)?\}(\??))?`,
  "gsu",
);
const classTokens = new RegExp(String.raw`\[:\^?[a-z]+:\]|\\[dDsSwW]-?|-(?=\\[dDsSwW])|${escape}|\[`, "gsu");

/** @throws SyntaxError the pattern needs backtracking */
export function toRe2Syntax(pattern: string): string {
  const hasDotAllFlag = /\(\?[imU]*s/.test(pattern);
  return pattern.replaceAll(tokens, (token: string, ...groups: (string | undefined)[]) => {
    const [atom, min, range, lazy = ""] = groups;
    if (atom === undefined) {
      if (token.startsWith(String.raw`\Q`)) return token;
      throw new SyntaxError("lookaround and backreferences are not supported");
    }
    const translated = atom === "." && !hasDotAllFlag ? String.raw`[^\n\r\x{2028}\x{2029}]` : translateAtom(atom);
    if (min === undefined) return translated;
    const max = range === "," ? Infinity : Number(range?.slice(1) ?? min);
    const largest = max === Infinity ? Number(min) : max;
    if (atom === ")" || largest <= countMax || largest > splitCountMax || max < Number(min)) {
      return translated + token.slice(atom.length);
    }
    return splitRepetition(translated, Number(min), max, lazy);
  });
}

function splitRepetition(atom: string, min: number, max: number, lazy: string): string {
  let result = "";
  for (let left = min; left > 0; left -= countMax) result += `${atom}{${Math.min(left, countMax)}}`;
  if (max === Infinity) return `${result}${atom}*${lazy}`;
  // Whole blocks or a remainder, never both at one level: few alternatives are alive at any position.
  const optional = (count: number): string => {
    if (count <= countMax) return `${atom}{0,${count}}${lazy}`;
    const choices = [`${atom}{${countMax}}${optional(count - countMax)}`, `${atom}{0,${countMax - 1}}${lazy}`];
    return `(?:${(lazy === "" ? choices : choices.toReversed()).join("|")})`;
  };
  return result + optional(max - min);
}

function translateAtom(atom: string): string {
  if (atom === String.raw`\s`) return `[${spaces}]`;
  if (atom === String.raw`\S`) return `[^${spaces}]`;
  if (atom.length > 1 && atom.startsWith("[")) return `[${atom.slice(1).replaceAll(classTokens, translateInClass)}`;
  return translateEscape(atom);
}

function translateInClass(token: string): string {
  if (token === "[" || token === "-") return `\\${token}`;
  if (token === String.raw`\b`) return String.raw`\x08`;
  const [, name, hyphen] = /^\\([dDsSwW])(-?)$/.exec(token) ?? [];
  if (name === undefined) return translateEscape(token);
  // A hyphen next to a class such as \w is a literal character.
  return (name === "s" ? spaces : name === "S" ? nonSpaces : `\\${name}`) + (hyphen === "" ? "" : String.raw`\-`);
}

function translateEscape(token: string): string {
  if (/^\\u\w{4}\\u\w{4}$/.test(token)) {
    return String.fromCharCode(Number.parseInt(token.slice(2, 6), 16), Number.parseInt(token.slice(8), 16));
  }
  // RE2 rejects a backslash before a character outside ASCII.
  if (token.startsWith("\\") && token.charCodeAt(1) > 0x7f) return token.slice(1);
  return token.replace(/^(\\[pP]\{)(?:Script|sc|General_Category|gc)=/, "$1");
}
