const mask = "***";

/** Shorter secrets are replaced only as whole words: a password such as `a` must not garble the whole text. */
const substringLengthMin = 6;

/** Removes known secrets from the error texts of other systems. */
export class Redactor {
  readonly #forms = new Set<string>();

  /** Registers a secret with its URL-encoded, JSON, XML, hexadecimal and base64 forms. */
  add(secret: string): void {
    if (secret.trim() === "") return;
    for (const form of formsOf(secret.toWellFormed())) this.#forms.add(form);
  }

  /** Registers a password, and the value of the `Authorization: Basic` header that it produces. */
  addLogin(user: string, password: string): void {
    this.add(password);
    if (password !== "") this.add(Buffer.from(`${user}:${password}`).toString("base64"));
  }

  /** Registers the parts of a URL that can be credentials: user information, query values and long path segments. */
  addUrl(text: string): void {
    const url = URL.parse(text);
    if (url === null) return this.add(text);
    const [user, password] = [decoded(url.username), decoded(url.password)];
    this.add(url.password);
    this.addLogin(user, password);
    // A user name without a password is a token.
    if (password === "") this.addLogin("", user);
    if (password === "" && user !== "") this.add(Buffer.from(`${user}:`).toString("base64"));
    for (const value of url.searchParams.values()) if (value.length >= substringLengthMin) this.add(value);
    // Webhook services put their token into the path.
    for (const segment of url.pathname.split("/")) if (segment.length >= 16) this.add(decoded(segment));
  }

  /** The text with `***` in place of each registered secret, and of the user information of any URL. */
  redact(text: string): string {
    let result = text;
    for (const form of [...this.#forms].toSorted((one, other) => other.length - one.length)) {
      if (form.length >= substringLengthMin) result = withoutTruncated(result.replaceAll(form, mask), form);
      else result = result.replaceAll(wholeWord(form), mask);
    }
    return withoutUrlCredentials(result);
  }
}

/** The text with `***` in place of the user information of each URL. */
export function withoutUrlCredentials(text: string): string {
  return text.replaceAll(/:\/\/[^/\s]+@/g, `://${mask}@`);
}

function wholeWord(word: string): RegExp {
  return new RegExp(`(?<!\\w)${word.replaceAll(/[$()*+.?[\\\]^{|}]/g, "\\$&")}(?!\\w)`, "g");
}

function formsOf(secret: string): readonly string[] {
  const bytes = Buffer.from(secret);
  const url = encodeURIComponent(secret);
  const json = JSON.stringify(secret).slice(1, -1);
  const xml = secret.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
  const escaped = [
    url,
    url.replaceAll(/%[\dA-F]{2}/g, (escape) => escape.toLowerCase()),
    new URLSearchParams({ v: secret }).toString().slice(2),
    json,
    json.replaceAll("/", "\\/"),
    xml,
    xml.replaceAll('"', "&quot;").replaceAll("'", "&#39;"),
  ];
  const encoded = [bytes.toString("base64"), bytes.toString("base64url"), bytes.toString("hex")];
  return [secret, ...escaped, ...encoded.filter(({ length }) => length >= substringLengthMin)];
}

/** A text that was cut to a maximum length may end in the middle of a secret. */
function withoutTruncated(text: string, form: string): string {
  const end = text.endsWith(")") ? text.length - 1 : text.length;
  for (let length = Math.min(form.length - 1, end); length >= substringLengthMin; length--) {
    if (text.startsWith(form.slice(0, length), end - length))
      return text.slice(0, end - length) + mask + text.slice(end);
  }
  return text;
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // A lone percent sign stands for itself.
    return text;
  }
}
