/**
 * Matches text that a spreadsheet would evaluate as a formula (CSV injection). Client IDs and topics are untrusted. The
 * last four characters are full-width forms.
 */
const formula = /^[=+\-@\t\r\n＝＋－＠]/;

/**
 * Matches a formula inside a value. In locales with a decimal comma, spreadsheets split at semicolons and honor quotes
 * only at the start of a cell. Plain numbers are exempt.
 */
const formulaInside = /(?<=[;\r\n])(?="*[=+\-@＝＋－＠])(?![+-]\d[\d.,]*(?:[;\r\n]|$))/g;

/** Formats a CSV line (RFC 4180). Text that looks like a formula is prefixed with an apostrophe. */
export function csvLine(values: readonly unknown[]): string {
  return `${values.map(cell).join()}\r\n`;
}

function cell(value: unknown): string {
  switch (typeof value) {
    case "number":
    case "boolean":
      return String(value);
    case "string":
      return quoted(formula.test(value) ? `'${value}` : value);
    default:
      return value === null || value === undefined ? "" : quoted(JSON.stringify(value));
  }
}

function quoted(value: string): string {
  const text = value.replace(formulaInside, "'");
  return /[",;\t\r\n]|^\s|\s$/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
